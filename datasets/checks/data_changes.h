#pragma once

#include <cstdint>
#include <filesystem>

#include "core/options.h"
#include "datasets/labelled_data.h"

namespace gossamer {

// Detects changed data (data.checksum): a resumed run might otherwise be tested on its training examples.

// Returns a checksum of the number of examples, their labels and owners, and their features. In a very large
// set, only the features of evenly spaced examples count.
std::uint64_t checksum_of_examples(const LabelledExamples& train, const ExampleSet* test);

// Sets data.checksum, except in a private run. With run.resume and changed examples, throws ConfigError if
// the test examples are held out from them, and warns if the test set is separate.
void settle_checksum(Options& options, const FederatedData& data);

// Checks a site's data like settle_checksum(), with the checksum kept in client.state_dir if that is set.
// `round` is that of this process's first work for `client`. Throws RunError if the folder is not writable.
void check_site_data(const Options& options, const FederatedData& data, ClientId client, Round round);

// Warns if `given`, a run's config.ini, was written for other examples than these.
void warn_of_changed_data(const Options& given, const FederatedData& data);

}  // namespace gossamer
