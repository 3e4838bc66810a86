#pragma once

#include <cstdint>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// One user's examples in a LEAF file. Exactly one of `pixels`, `values` and `text` holds the inputs x.
struct LeafUser {
  std::string name;
  std::vector<std::uint8_t> pixels;  // x if all its numbers are multiples of 1/255 in [0, 1]
  std::vector<float> values;         // x if it has any other numbers
  std::string text;                  // x if it is strings, each followed by its one-character y
  std::vector<std::int32_t> labels;  // y, if x is numbers
};

struct LeafUsers {
  std::int64_t width = 0;  // numbers or characters in each x; 0: no example so far
  bool is_text = false;
  std::vector<LeafUser> users;  // only users with at least one example
};

// Reads {"user_data": {NAME: {"x": [...], "y": [...]}}}, ignores other fields, and appends the users to
// `all`. Buffers only one user's numbers at a time. `file` is for messages. Throws FileError.
void parse_leaf(std::string_view file, std::istream& in, LeafUsers& all);

}  // namespace gossamer
