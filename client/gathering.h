#pragma once

#include <cstdint>
#include <span>

#include "client/datasets/dataset.h"

namespace gossamer {

// The cores that this process has for reading examples: those that it may run on, and at most its share among
// the ranks of its machine. Fewer if its memory is short.
int reading_cores();

// As ExampleSet::gather(), with the same values and the same first error. Examples that come from files, and
// take long, are divided among up to `cores` threads. All callers together start fewer than so many.
template <class Feature>
void gather_on_cores(const ExampleSet& examples, std::span<const std::int64_t> indices, Feature* features,
                     std::int64_t* labels, int cores = reading_cores());

}  // namespace gossamer
