#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "datasets/preparation/data_description.h"

namespace gossamer {

struct NewExamples {
  std::shared_ptr<const ExampleSet> examples;  // not yet prepared()
  std::vector<std::string> files{};            // pictures only: one per example
};

// Reads unlabelled examples from a table, arrays (.npy, .npz), a picture or a folder of pictures. Throws
// FileError if the file cannot be read or has other features, and ConfigError for a text model.
NewExamples read_new_examples(const DataDescription& description, const std::filesystem::path& file);

}  // namespace gossamer
