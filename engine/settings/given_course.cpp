#include "engine/settings/given_course.h"

#include <algorithm>

#include "core/resumed_folder.h"
#include "core/settings/course.h"
#include "core/settings/stored_values.h"
#include "core/text/parsing.h"

namespace gossamer {
namespace {

// The origin of a flag that has replaced the value of an earlier call. Unlike a line of a file, it holds when
// a later call leaves it out, although the file still has the old value.
constexpr Origin kOfLaterFlag = Origin::stored;

bool holds_in_this_call(const Options& options, const ConfigFile& stored, const Options::Input& earlier) {
  const std::string& key = earlier.key;
  if (key == "run.rounds" &&
      (earlier.origin != kOfLaterFlag || parse_number<std::int64_t>(earlier.value) <= options.integer(key)))
    return false;
  const Options::Input* const line = options.find_input(key);
  if (line == nullptr || line->origin == Origin::guessed) return true;
  const auto has_replaced_line = [&](const SettingChange& change) {
    return course_part_of(change.setting) == course_part_of(key) && change.before == line->value;
  };
  return earlier.origin == kOfLaterFlag && line->value != earlier.value &&
         std::ranges::any_of(read_changes(resumed_folder(options)), has_replaced_line) &&
         stored.is_unedited();
}

}  // namespace

Flags keep_given_course(Options& options, const Flags& flags) {
  const std::optional<ConfigFile> stored = stored_config(options);
  Flags kept;
  if (!stored) return kept;
  for (const bool is_of_method : {false, true}) {  // its chooser comes first
    for (const OptionSpec& spec : options.schema().specs()) {
      const std::string& key = spec.key;
      if (spec.choosers.empty() == is_of_method || (!course_part_of(key) && key != "run.rounds")) continue;
      const auto earlier = std::ranges::find(stored->inputs, key, &Options::Input::key);
      const bool has_earlier = earlier != stored->inputs.end() && earlier->origin != Origin::guessed;
      if (std::ranges::contains(flags, key, &Flags::value_type::first)) {
        if (is_given_anew(options, *stored, key) || (has_earlier && earlier->origin == kOfLaterFlag))
          options.set_input(key, std::string(options.raw(key)), kOfLaterFlag);
      } else if (has_earlier && options.applies(spec) && holds_in_this_call(options, *stored, *earlier)) {
        options.set_input(key, earlier->value, earlier->origin);
        kept.emplace_back(key, earlier->value);
      }
    }
  }
  return kept;
}

}  // namespace gossamer
