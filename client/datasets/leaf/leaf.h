#pragma once

#include <cstdint>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// What one user has in a file of LEAF. Of the three kinds of x, one is filled.
struct LeafUser {
  std::string name;
  std::vector<std::uint8_t> pixels;  // numbers that are whole 255ths from 0 to 1
  std::vector<float> values;         // any other numbers
  std::string text;                  // strings, each with its y, one more character, behind it
  std::vector<std::int32_t> labels;  // y, for numbers
};

struct LeafUsers {
  std::int64_t width = 0;  // numbers or characters in each x; 0: no example so far
  bool is_text = false;
  std::vector<LeafUser> users;  // with an example at least
};

// Reads {"user_data": {NAME: {"x": [...], "y": [...]}}}, whatever else it has, and adds the users. Beside
// them it holds one user's numbers at a time. `file` is for messages. Throws FileError.
void parse_leaf(std::string_view file, std::istream& in, LeafUsers& all);

}  // namespace gossamer
