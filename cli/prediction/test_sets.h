#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/prediction/saved_model.h"
#include "datasets/preparation/preparation.h"

namespace gossamer {

// Labelled examples, prepared for a model.
struct TestSet {
  std::string name;
  std::shared_ptr<const ExampleSet> examples;
  TargetScale target;
};

struct TestSets {
  std::vector<TestSet> sets;
  std::unique_ptr<FederatedData> data{};  // keeps alive the data on which `sets` may depend
};

// Returns the examples on which gossamer evaluate tests a model: those of each --input, or else the test
// examples of the configuration; with --by_site one set per site. Throws ConfigError and FileError.
TestSets test_sets_for(const CommandLine& line, const SavedModel& saved);

// Returns the preprocessed training examples of at most `most_clients` evenly spaced clients; empty if
// `tests` came without a configuration. `tests` must outlive the result. Throws like test_sets_for().
std::vector<std::shared_ptr<const ExampleSet>> load_training_sets(const SavedModel& saved,
                                                                  const TestSets& tests,
                                                                  std::int64_t most_clients);

// Returns the preprocessed examples of an unlabelled file, without incomplete ones. Throws like the above.
std::shared_ptr<const ExampleSet> load_unlabelled_set(const SavedModel& saved, const std::string& file);

}  // namespace gossamer
