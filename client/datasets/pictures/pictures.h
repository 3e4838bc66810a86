#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "client/datasets/dataset.h"

namespace gossamer {

// All of these scale pictures to the extents and channels of `shape`, and warn of files that are left out.
// They throw FileError if there is no picture, or one that cannot be read.

struct NamedPictures {
  std::shared_ptr<const ExampleSet> examples;  // their classes are not known
  std::vector<std::string> files;              // one per example, relative to the folder
};
// One picture, or those of a folder and its subfolders in the order of their paths.
NamedPictures read_named_pictures(const ExampleShape& shape, const std::filesystem::path& place);
// The same without the names.
std::shared_ptr<const ExampleSet> read_pictures(const ExampleShape& shape,
                                                const std::filesystem::path& folder);

// A folder per class of shape.class_names; those in the folder test, if there is one.
std::shared_ptr<const ExampleSet> read_labelled_pictures(const ExampleShape& shape,
                                                         const std::filesystem::path& place);

}  // namespace gossamer
