#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "datasets/dataset.h"

namespace gossamer {

// The functions below scale pictures to the extents and channels of `shape`, and warn of skipped files. They
// throw FileError if there is no picture, or one cannot be read.

struct NamedPictures {
  std::shared_ptr<const ExampleSet> examples;  // without labels
  std::vector<std::string> files;              // one per example, relative to the folder
};
// Reads one picture, or all pictures of a folder and its subfolders, sorted by path.
NamedPictures read_named_pictures(const ExampleShape& shape, const std::filesystem::path& place);

// Reads pictures from one folder per class of shape.class_names, inside the subfolder test if it exists.
std::shared_ptr<const ExampleSet> read_labelled_pictures(const ExampleShape& shape,
                                                         const std::filesystem::path& place);

}  // namespace gossamer
