#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "datasets/labelled_data.h"

namespace gossamer {

// The functions below scale pictures to the extents and channels of `shape`, and warn of skipped files. They
// throw FileError if there is no picture, or one cannot be read.

struct NamedPictures {
  std::shared_ptr<const ExampleSet> examples;  // without labels
  std::vector<std::string> files;              // one per example, relative to the folder
};
// Reads one picture, those that a table lists, or all pictures of a folder and its subfolders, sorted by
// path.
NamedPictures read_named_pictures(const ExampleShape& shape, const std::filesystem::path& place);

// Reads a data set's test pictures, or all if it has none. Their classes are among shape.class_names. `given`
// may name a table's columns.
LabelledExamples read_labelled_pictures(const ExampleShape& shape, const std::filesystem::path& place,
                                        const Options& given);

}  // namespace gossamer
