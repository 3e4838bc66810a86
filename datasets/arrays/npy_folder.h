#pragma once

#include <filesystem>
#include <vector>

#include "datasets/labelled_data.h"

// data.dataset = npy.
namespace gossamer {

// Returns the archives or folders at `place` of which each is one site's; empty if it has arrays of its own.
std::vector<std::filesystem::path> array_sites(const std::filesystem::path& place);

// Returns whether there is an array client_train.
bool npy_has_owners(const std::filesystem::path& place);

// Reads the test examples at `place`, or all of them if it has no test arrays. Throws like a data set.
LabelledExamples read_test_arrays(const Options& options, const std::filesystem::path& place);

}  // namespace gossamer
