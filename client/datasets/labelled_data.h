#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/datasets/dataset.h"
#include "client/datasets/preparation/preparation.h"
#include "core/options.h"

namespace gossamer {

// Examples with one class each, before they are divided.
struct LabelledExamples {
  std::shared_ptr<const ExampleSet> set;
  std::vector<std::int32_t> labels;        // empty if the target is an array
  std::vector<std::int32_t> owners{};      // the natural client of each, numbered from 0; empty: not known
  std::vector<std::string> owner_names{};  // by their numbers; empty: not known
  bool names_decide = true;  // in a split by content: the owners' order, and their examples' draws
};

template <class Examples>
LabelledExamples with_labels(std::shared_ptr<const Examples> set) {
  const auto labels = set->labels();
  return {std::move(set), {labels.begin(), labels.end()}};
}

// Divides examples by the chosen partition and data.clients. Without a test set, data.test_fraction of them
// (of each owner's, if they have owners) are held out, as data.split says. Missing values are treated by
// data.missing, and with data.standardize features are scaled, both by what the training examples have.
// `dataset` is for messages.
std::unique_ptr<FederatedData> divide_labelled(const Options& options, const std::string& dataset,
                                               LabelledExamples train,
                                               std::shared_ptr<const ExampleSet> test = nullptr);

// The same with test examples that may have owners: a natural client is tested on those that have its name.
// `test.set` may be null. `source` has the facts about a table.
std::unique_ptr<FederatedData> divide_among_owners(const Options& options, const std::string& dataset,
                                                   LabelledExamples train, LabelledExamples test,
                                                   DataSource source = {});

}  // namespace gossamer
