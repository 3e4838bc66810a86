#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/datasets/dataset.h"
#include "client/datasets/pictures/scaling.h"

namespace gossamer {

// 0: the pictures decide. The set has colour if any of them has, and the size of the first.
struct PictureExtents {
  int channels = 0, height = 0, width = 0;
  bool scales = false;  // otherwise a picture of another size is refused
  Scaler scaler = usual_scaler();
};

// The files as examples with these labels, and `shape` with their extents. Pictures of 16 bits keep them.
// Logs how many pictures were turned, laid on white or cut to their first frame. Requires at least one file.
// Throws FileError for a file that cannot be read, and if the memory does not hold all.
std::shared_ptr<const ExampleSet> read_picture_files(std::span<const std::filesystem::path> files,
                                                     std::vector<std::int32_t> labels, PictureExtents extents,
                                                     ExampleShape shape);

}  // namespace gossamer
