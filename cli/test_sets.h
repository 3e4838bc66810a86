#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/saved_model.h"
#include "client/datasets/preparation.h"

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

}  // namespace gossamer
