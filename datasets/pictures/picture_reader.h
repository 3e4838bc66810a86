#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "datasets/on_demand/file_examples.h"
#include "datasets/pictures/picture_cache.h"
#include "datasets/pictures/scaling.h"

namespace gossamer {

struct PictureReadOptions {
  // An extent of 0 is taken from the pictures: colour if any has colour, and the size of the first.
  int channels = 0, height = 0, width = 0;
  bool scales = false;  // resize pictures of another size instead of refusing them
  Scaler scaler = Scaler::fast;
  std::shared_ptr<CacheBudget> budget = std::make_shared<CacheBudget>(0);
  std::shared_ptr<PassResults> passes = std::make_shared<PassResults>();
};

struct LabelledFiles {
  std::vector<std::string> files;
  std::vector<std::int32_t> labels;
};

// Returns the files as examples, and sets their extents in `shape`. 16-bit pictures keep their depth. A small
// set is decoded now, and a large one on demand. Requires at least one file. Throws FileError.
std::shared_ptr<const ExampleSet> read_picture_files(LabelledFiles listed, PictureReadOptions reading,
                                                     ExampleShape shape);

}  // namespace gossamer
