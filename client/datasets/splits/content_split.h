#pragma once

#include <cstdint>
#include <vector>

#include "client/datasets/labelled_data.h"
#include "core/options.h"

namespace gossamer {

// data.split = content: an example's own values decide whether it is held out and which client gets it. So a
// file with one example more gives the same shares but for this example, as epsilon assumes.

// Settles data.split = auto in a private run. Throws ConfigError if the data set cannot be split by content.
void settle_split(Options& options);
// True for data.split = site too, if the run is private.
bool splits_by_content(const Options& options);
// data.split = site: by content, and so that a natural client has the examples, in the order and scale, that
// it would have alone with data.own.
bool splits_by_site(const Options& options);

// One uniform number in [0, 1) per example, from its features, its labels and, with `by_owner`, its owner's
// name. Equal examples get independent numbers. `stream` separates the uses.
std::vector<double> draws_by_content(const LabelledExamples& examples, bool by_owner, std::uint64_t seed,
                                     std::uint64_t stream);

// Numbers the owners in the order of their names, since any row can change the order of appearance.
void number_owners_by_name(LabelledExamples& examples);

// A checksum of all examples in their order.
std::uint64_t fingerprint_of(const ExampleSet& examples);

// Reads all examples, in the pass that draws_by_content() needs too. Throws FileError.
void check_readable(const ExampleSet& examples);

}  // namespace gossamer
