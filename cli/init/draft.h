#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"

namespace gossamer::init {

// A configuration in the making, and the findings behind it. The user's keys win over guesses.
class Draft {
 public:
  explicit Draft(Options given);

  const Options& given() const noexcept { return given_; }

  // Sets a key unless the user has. `comment` may hold text from the data.
  void guess(const std::string& key, std::string value, std::string comment = "");
  // Sets a key to a value that takes the user's into account.
  void settle(const std::string& key, std::string value, std::string comment = "");
  // A line that is commented out.
  void suggest(const std::string& key, std::string value, std::string comment);
  // Like guess(), but the key yields if the user's keys do not go with it: to `fallback`, or to its default.
  void prefer(const std::string& key, std::string value, std::string comment = "", std::string fallback = "");
  // A guess that the run weighs against its own flags (Options::Guess), unless the user has set the key.
  void leave_to_run(Options::Guess guess, std::string comment = "");
  // Withdraws the first preferred key that an error names, and returns it. Not set if the error names none.
  std::optional<std::string> yield_to(std::string_view error);

  // The user's keys and all that are set.
  Options options() const;
  // Sets the preferred keys or their fallbacks, and the guesses for the run.
  void apply_preferred(Options& options) const;
  // As INI, with `heading` as its first comment.
  std::string text(const std::string& heading) const;

  void note(const std::string& topic, const std::string& finding);
  // One line each, fit for a terminal.
  const std::string& findings() const noexcept { return findings_; }

 private:
  enum class State { set, preferred, fallen_back, suggested };
  struct Setting {
    std::string key, value, comment;
    State state = State::set;
    std::string fallback{};
  };
  void put(Setting setting);
  void put_unless_given(Setting setting);

  Options given_;
  std::vector<Setting> settings_;
  std::string findings_;
};

// "a, b, c and 7 more".
std::string first_few(std::vector<std::string> words);
// "1 row", "2 rows".
std::string counted(std::int64_t count, const std::string& noun);

}  // namespace gossamer::init
