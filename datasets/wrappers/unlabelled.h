#pragma once

#include <filesystem>
#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

// Reads unlabelled examples for prediction from a table, an array (.npy) or a folder of pictures. They must
// have the features of `data`, the model's training data. Throws FileError if the file cannot be read or has
// other features.
std::shared_ptr<const ExampleSet> read_unlabelled(const Options& options, const FederatedData& data,
                                                  const std::filesystem::path& file);

}  // namespace gossamer
