#pragma once

#include <cstdint>
#include <span>

#include "datasets/dataset.h"

namespace gossamer {

// Returns how many cores may read examples: those that this process may run on, and at most its share among
// the ranks of its machine. Fewer if memory is short.
int cores_for_reading();

// Gathers like ExampleSet::gather(), with the same values and the same first error, but divides slow reads
// from files among up to `cores` threads. All callers together start fewer than `cores` threads.
template <class Feature>
void gather_on_cores(const ExampleSet& examples, std::span<const std::int64_t> indices, Feature* features,
                     std::int64_t* labels, int cores = cores_for_reading());

}  // namespace gossamer
