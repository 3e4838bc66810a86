#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/picture.h"

namespace gossamer {

// The training examples of one client.
struct ClientShare {
  std::string name;  // its id, if the data has no name
  std::int64_t examples = 0;
  std::map<std::int64_t, std::int64_t> classes{};  // examples per class that it has
};

// Returns an image of the clients' sizes and, unless `class_names` is empty, their mixes of classes.
// Throws RunError if gnuplot is missing or fails.
std::string partition_picture(std::vector<ClientShare> clients, const std::vector<std::string>& class_names,
                              ImageFormat format);

}  // namespace gossamer
