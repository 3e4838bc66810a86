#pragma once

#include <cstdint>
#include <string>

#include "datasets/dataset.h"

namespace gossamer {

struct ImageExtents {
  std::int64_t channels, height, width;
};
// Returns the images' extents; {height, width} counts as one channel. Throws ConfigError, naming the model,
// if the examples are not images of at least `smallest` x `smallest` pixels.
ImageExtents image_extents(const std::string& model, const ExampleShape& shape, std::int64_t smallest);
// Throws ConfigError, naming the model, for examples of tokens or with several labels.
void require_one_label(const std::string& model, const ExampleShape& shape);

}  // namespace gossamer
