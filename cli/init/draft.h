#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/options.h"

namespace gossamer::init {

// The configuration that gossamer init builds, and the findings behind it. The user's settings beat guesses.
class Draft {
 public:
  explicit Draft(Options given);

  const Options& given() const noexcept { return given_; }

  // Sets a setting unless the user has given it. `comment` may hold text from the data.
  void guess(const std::string& key, std::string value, std::string comment = "");
  // Sets a setting even if the user has given it. `value` must take the user's value into account.
  void override_setting(const std::string& key, std::string value, std::string comment = "");
  // Adds a setting as a line that is commented out.
  void add_commented_out(const std::string& key, std::string value, std::string comment);
  // Like guess(), but resolve() may withdraw it.
  void guess_with_fallback(const std::string& key, std::string value, std::string comment = "");
  // Adds a guess that each run applies only if its flags allow (Options::Guess), unless the user has set it.
  void add_run_time_guess(Options::Guess guess, std::string comment = "");

  // Returns the user's settings plus all that this draft has set.
  Options options() const;
  // Resolves the settings of the loaded data with the guesses. Those that yield, as in a run, leave the
  // draft.
  Options resolve(Options loaded);
  // Returns the configuration as INI text, with `heading` as its first comment.
  std::string text(const std::string& heading) const;

  void note(const std::string& topic, const std::string& finding);
  // Returns the findings from note(), one line each, safe for a terminal.
  const std::string& findings() const noexcept { return findings_; }

 private:
  enum class State { set, preferred, suggested };
  struct Setting {
    std::string key, value, comment;
    State state = State::set;
  };
  void put(Setting setting);
  void put_unless_given(Setting setting);

  Options given_;
  std::vector<Setting> settings_;
  std::string findings_;
};

// Returns a shortened list, such as "a, b, c and 7 more".
std::string shortened_list(std::vector<std::string> words);
// Returns a count with its noun, such as "1 row" or "2 rows".
std::string count_with_noun(std::int64_t count, const std::string& noun);

}  // namespace gossamer::init
