#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "datasets/labelled_data.h"

namespace gossamer {

// The number of examples of each owner.
std::vector<std::int64_t> examples_per_owner(std::span<const std::int32_t> owners);

// Keeps only the `chosen` examples, in that order, with their labels, owners and places.
void keep_examples(LabelledExamples& examples, std::vector<std::uint32_t> chosen);

// Keeps only the examples of the owners that `stays` marks, and renumbers these owners from 0, in order.
void keep_examples_of_owners(LabelledExamples& examples, const std::vector<bool>& stays);

// Returns 0, 1, ..., examples - 1.
std::vector<std::uint32_t> all_indices(std::int64_t examples);

// Removes examples with missing values (data.missing = drop). Throws FileError if none is left; `dataset` and
// `which` ("test " or empty) are for its message.
void drop_incomplete_examples(const std::string& dataset, const std::string& which,
                              LabelledExamples& examples);

enum class HoldOutPurpose { testing, validation };

// Moves data.test_fraction or data.validation_fraction of the examples into the result, as data.split says.
// `natural`: the owners are the clients. Throws FileError, with `dataset`, if there are too few.
LabelledExamples hold_out(const Options& options, const std::string& dataset, HoldOutPurpose use,
                          bool natural, LabelledExamples& examples);

}  // namespace gossamer
