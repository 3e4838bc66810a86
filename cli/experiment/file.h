#pragma once

// The format of an experiment's file (docs/experiments.md).
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"

namespace gossamer::experiment {

struct Setting {
  enum class Kind {
    plain,
    each,    // each.NAME: a list that is an axis of a sweep
    search,  // search.KEY: a list of which the best value is taken
  };

  std::string name;  // a key of the configuration if it has a dot, else a variable
  std::string value;
  Kind kind = Kind::plain;
  std::string place{};  // "file:12: each.tau = 1, 4", to begin an error with

  bool is_key() const noexcept { return name.find('.') != std::string::npos; }
  // Throws ConfigError.
  [[noreturn]] void refuse(const std::string& reason) const;
};

// [kind.name] and its lines.
struct Section {
  std::string kind;
  std::string name;
  std::vector<Setting> settings{};

  // Null if it is not set.
  const Setting* find(std::string_view setting) const;
  // Empty if it is not set.
  std::string text(std::string_view setting) const;
};

struct Experiment {
  std::filesystem::path file;
  Section base{};  // [experiment], [variables] and the sections of a configuration
  Section quick{};
  std::vector<Section> choices{};  // [method.eamsgd] applies if the variable `method` is eamsgd
  std::vector<Section> sweeps{};
  std::vector<Section> pictures{};
  std::vector<Section> claims{};
  std::vector<std::string> variables{};  // all that have a meaning
  std::vector<std::string> in_braces{};

  std::string name() const { return file.stem().string(); }
};

// Checks the names of all sections, keys and variables. Throws ConfigError with file and line.
Experiment parse_experiment(std::string_view text, const std::filesystem::path& file,
                            const OptionSchema& schema);
Experiment read_experiment(const std::filesystem::path& file, const OptionSchema& schema);

// The value of --set: "steps=2048 each.tau=4 16". Throws ConfigError.
std::vector<Setting> parse_settings(std::string_view text, const Experiment& experiment,
                                    const OptionSchema& schema);

std::vector<std::string> names_of(const std::vector<Section>& sections);

}  // namespace gossamer::experiment
