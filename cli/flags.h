#pragma once

#include <charconv>
#include <cstdint>
#include <initializer_list>
#include <string>

#include "cli/command_line.h"
#include "core/error.h"

// Checks of a command's own flags. All throw ConfigError.
namespace gossamer {

// Parses a flag as a number from `least` to `most`. The flag must have been given.
template <class Number>
Number number_of_flag(const CommandLine& line, const std::string& flag, Number least, Number most,
                      const std::string& expected) {
  const std::string& text = line.extra.at(flag);
  Number value = 0;
  const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (fault != std::errc() || end != text.data() + text.size() || !(value >= least) || value > most)
    throw ConfigError("--" + flag + " = " + text + ": expected " + expected);
  return value;
}

inline std::int64_t integer_of_flag(const CommandLine& line, const std::string& flag, std::int64_t least,
                                    std::int64_t most) {
  return number_of_flag(line, flag, least, most,
                        "a whole number from " + std::to_string(least) + " to " + std::to_string(most));
}

inline void check_given_once(const CommandLine& line, std::initializer_list<std::string> flags) {
  for (const std::string& flag : flags) {
    if (line.all_extra.contains(flag) && line.all_extra.at(flag).size() > 1)
      throw ConfigError("--" + flag + " is given more than once; gossamer " + line.command + " takes one");
  }
}

}  // namespace gossamer
