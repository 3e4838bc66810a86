#pragma once

#include <filesystem>
#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

// The examples of a file whose classes are not known, to predict them: the features of `data`, which a model
// was trained on, in a table, an array (.npy) or a folder of pictures. Throws FileError for a file that
// cannot be read or has other features.
std::shared_ptr<const ExampleSet> read_unlabelled(const Options& options, const FederatedData& data,
                                                  const std::filesystem::path& file);

}  // namespace gossamer
