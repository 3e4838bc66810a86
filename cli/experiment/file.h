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
    each,    // each.NAME: a list of values that is an axis of a sweep
    search,  // search.NAME: a list of values of which the best is taken
  };

  std::string name;  // a setting of the configuration if it has a dot, else a variable
  std::string value;
  Kind kind = Kind::plain;
  std::string place{};  // the prefix of errors, such as "file:12: each.tau = 1, 4"

  bool is_run_setting() const noexcept { return name.contains('.'); }
  // Throws ConfigError with `place` and the reason.
  [[noreturn]] void refuse(const std::string& reason) const;
};

// A section [kind.name] and its lines.
struct Section {
  std::string kind;
  std::string name;
  std::vector<Setting> settings{};

  // Returns the setting with this name, or null if it is not set.
  const Setting* find(std::string_view setting) const;
  // Returns the setting's value; empty if it is not set.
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
  std::vector<std::string> variables{};  // all names that may be used as variables
  std::vector<std::string> in_braces{};

  std::string name() const { return file.stem().string(); }
};

// Parses a file and checks its section, setting and variable names. Throws ConfigError with file and line.
Experiment parse_experiment(std::string_view text, const std::filesystem::path& file,
                            const OptionSchema& schema);
Experiment read_experiment(const std::filesystem::path& file, const OptionSchema& schema);

// Parses the value of --set, such as "steps=2048 each.tau=4 16". Throws ConfigError.
std::vector<Setting> parse_settings(std::string_view text, const Experiment& experiment,
                                    const OptionSchema& schema);

std::vector<std::string> names_of(const std::vector<Section>& sections);

}  // namespace gossamer::experiment
