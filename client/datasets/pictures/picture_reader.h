#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/datasets/on_demand/file_examples.h"
#include "client/datasets/pictures/picture_cache.h"
#include "client/datasets/pictures/scaling.h"

namespace gossamer {

struct PictureReading {
  // 0: the pictures decide. The set has colour if any of them has, and the size of the first.
  int channels = 0, height = 0, width = 0;
  bool scales = false;  // otherwise a picture of another size is refused
  Scaler scaler = usual_scaler();
  std::shared_ptr<CacheBudget> budget = std::make_shared<CacheBudget>(0);
  std::shared_ptr<PassResults> passes = std::make_shared<PassResults>();
};

struct LabelledFiles {
  std::vector<std::string> files;
  std::vector<std::int32_t> labels;
};

// The files as examples, and `shape` with their extents. Pictures of 16 bits keep them. A small set is
// decoded now, and a large one on demand. Requires at least one file. Throws FileError.
std::shared_ptr<const ExampleSet> read_picture_files(LabelledFiles listed, PictureReading reading,
                                                     ExampleShape shape);

}  // namespace gossamer
