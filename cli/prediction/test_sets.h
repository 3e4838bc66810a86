#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/prediction/saved_model.h"
#include "client/datasets/preparation/preparation.h"

namespace gossamer {

// Labelled examples, prepared for a model.
struct TestSet {
  std::string name;
  std::shared_ptr<const ExampleSet> examples;
  TargetScale target;
};

struct TestSets {
  std::vector<TestSet> sets;
  std::unique_ptr<FederatedData> data{};  // which they may need
};

// The examples on which gossamer evaluate tests a model: those of each --input, or else the test examples of
// the configuration; with --by_site divided by their sites. Throws ConfigError and FileError.
TestSets test_sets_for(const CommandLine& line, const SavedModel& saved);

// The prepared training examples of at most so many of the configuration's clients, evenly spaced; empty if
// `tests` came without a configuration. The sets may need `tests`. Throws as above.
std::vector<std::shared_ptr<const ExampleSet>> training_sets_for(const SavedModel& saved,
                                                                 const TestSets& tests,
                                                                 std::int64_t most_clients);

// The complete examples of a file without classes, prepared. Throws as above.
std::shared_ptr<const ExampleSet> unlabelled_set_for(const SavedModel& saved, const std::string& file);

}  // namespace gossamer
