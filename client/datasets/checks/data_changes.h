#pragma once

#include <cstdint>
#include <filesystem>

#include "client/datasets/labelled_data.h"
#include "core/options.h"

namespace gossamer {

// data.checksum: a run that goes on with other examples might be tested on those that it was trained on.

// Covers the number of examples, their labels and owners, and the features of all or, if these are very
// many, of evenly spaced ones.
std::uint64_t checksum_of_examples(const LabelledExamples& train, const ExampleSet* test);

// Sets data.checksum, but not in a private run. With run.resume, throws ConfigError if the run began with
// other examples and holds some out; warns if it has test examples of their own.
void settle_checksum(Options& options, const FederatedData& data);

// The same for a site, which keeps the checksum in client.state_dir, if that is set. Call it with the round
// of the first work that this process gets for `client`. Also throws RunError if the folder is not writable.
void check_site_data(const Options& options, const FederatedData& data, ClientId client, Round round);

// Warns if `given`, a run's config.ini, was written for other examples than these.
void warn_of_changed_data(const Options& given, const FederatedData& data);

}  // namespace gossamer
