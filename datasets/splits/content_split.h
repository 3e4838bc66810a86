#pragma once

#include <cstdint>
#include <vector>

#include "core/options.h"
#include "datasets/labelled_data.h"

namespace gossamer {

// data.split = content: an example's own values decide whether it is held out and which client gets it. So
// adding one example to a file moves no other example, as the privacy accounting assumes.

// Returns whether data.split = content, or data.split = site in a private run.
bool splits_by_content(const Options& options);
// Returns whether data.split = site: a split by content in which a natural client gets the same examples,
// order and scale as it would alone with data.own.
bool splits_by_site(const Options& options);

// Returns one uniform number in [0, 1) per example, from its features, its labels and, with `by_owner`, its
// owner's name. Equal examples get independent numbers. Each use has its own `stream`.
std::vector<double> uniform_draws_by_content(const LabelledExamples& examples, bool by_owner,
                                             std::uint64_t seed, std::uint64_t stream);

// Renumbers the owners by name, since a single row can change their order of appearance.
void number_owners_by_name(LabelledExamples& examples);

// A checksum of all examples in their order.
std::uint64_t fingerprint_of(const ExampleSet& examples);

// Reads all examples once, in the pass that uniform_draws_by_content() needs too. Throws FileError.
void check_readable(const ExampleSet& examples);

}  // namespace gossamer
