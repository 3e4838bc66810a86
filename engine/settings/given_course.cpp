#include "engine/settings/given_course.h"

#include <algorithm>
#include <format>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "core/resumed_folder.h"
#include "core/settings/course.h"
#include "core/settings/stored_values.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// Returns the value that the user gave, and not gossamer init.
std::optional<std::string> given_value(const std::vector<Options::Input>& inputs, const std::string& key) {
  const auto found = std::ranges::find(inputs, key, &Options::Input::key);
  return found == inputs.end() || found->origin == Origin::guessed ? std::nullopt
                                                                   : std::optional(found->value);
}

// For the list in run.overridden_lines.
std::string without_commas(std::string value) {
  std::ranges::replace(value, ',', ';');
  return value;
}

class GivenCourse {
 public:
  GivenCourse(Options& options, const Flags& flags, const std::vector<Options::Input>* lines)
      : options_(options),
        flags_(flags),
        lines_(lines),
        stored_(stored_config(options).value_or(ConfigFile())) {
    for (const std::string& line : split(stored_.find(kOverriddenKey).value_or(""))) {
      if (const std::size_t sign = line.find('='); sign != std::string::npos)
        overridden_[line.substr(0, sign)] = line.substr(sign + 1);
    }
  }

  Flags settle() && {
    for (const bool is_of_method : {false, true}) {  // its chooser comes first
      for (const OptionSpec& spec : options_.schema().specs()) {
        if (spec.choosers.empty() != is_of_method && (course_part_of(spec.key) || spec.key == "run.rounds"))
          settle(spec);
      }
    }
    drop_alternative("client.local_steps", "client.local_epochs");
    if (stored_.find("topology.name") == "gossip") drop_alternative("compression.up", "compression.down");
    std::vector<std::string> lines;
    lines.reserve(overridden_.size());
    for (const auto& [key, value] : overridden_) lines.push_back(std::format("{}={}", key, value));
    options_.reset(kOverriddenKey, joined(lines, ","));
    return std::move(kept_);
  }

 private:
  bool is_flag(const std::string& key) const {
    return std::ranges::contains(flags_, key, &Flags::value_type::first);
  }

  // The input of the last call, or the value that was edited into the run's config.ini since.
  std::optional<std::string> earlier_value(const OptionSpec& spec) const {
    std::optional<std::string> value = stored_.find(spec.key);
    const std::optional<std::string> given = given_value(stored_.inputs, spec.key);
    const bool is_plain = value == spec.default_value && !given && !stored_.sources.contains(spec.key);
    if (value && !is_plain && stored_.has_checksums() && !stored_.has_checksum_of({spec.key, *value}) &&
        !stored_.is_unedited())
      return value;
    // A first call's rounds may be a trial of those in the file.
    const bool is_trial =
        spec.key == "run.rounds" && given &&
        !std::ranges::contains(read_changes(resumed_folder(options_)), spec.key, &SettingChange::setting);
    return is_trial ? std::nullopt : given;
  }

  // Notes that the line of the user's file does not hold any more.
  void override_line(const std::string& key) {
    const std::optional<std::string> line = given_value(lines_ != nullptr ? *lines_ : stored_.inputs, key);
    if (lines_ != nullptr) overridden_.erase(key);
    if (line && line != given_value(options_.inputs(), key))
      overridden_.try_emplace(key, without_commas(*line));
  }

  void settle(const OptionSpec& spec) {
    const std::string& key = spec.key;
    if (lines_ == nullptr || is_flag(key)) return override_line(key);
    const std::optional<std::string> line = given_value(*lines_, key), earlier = earlier_value(spec);
    const bool is_overridden =
        overridden_.contains(key) && overridden_[key] == line.transform(without_commas);
    const bool is_new = line ? !is_overridden && line != given_value(stored_.inputs, key)
                             : !options_.find_input(key) && is_given_anew(options_, stored_, key);
    if (!is_new && earlier && options_.applies(spec)) {
      if (earlier != line) kept_.emplace_back(key, *earlier);
      options_.set_input(key, *earlier);
    } else if (is_overridden && key != "run.rounds") {
      options_.unset(key);
    }
    override_line(key);
  }

  // A new value for one of the two replaces an old one for the other.
  void drop_alternative(const std::string& one, const std::string& other) {
    for (const auto& [key, dropped] : {std::pair{one, other}, {other, one}}) {
      if (stored_.entries.empty() || !is_given_anew(options_, stored_, key) ||
          is_given_anew(options_, stored_, dropped) || is_flag(dropped))
        continue;
      options_.unset(dropped);
      override_line(dropped);
    }
  }

  Options& options_;
  const Flags& flags_;
  const std::vector<Options::Input>* lines_;
  const ConfigFile stored_;  // empty for a new run
  std::map<std::string, std::string> overridden_;
  Flags kept_;
};

}  // namespace

Flags keep_given_course(Options& options, const Flags& flags, const std::vector<Options::Input>* lines) {
  if (options.schema().find(kOverriddenKey) == nullptr) return {};
  return GivenCourse(options, flags, lines).settle();
}

}  // namespace gossamer
