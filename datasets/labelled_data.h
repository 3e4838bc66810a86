#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"
#include "datasets/preparation/preparation.h"

namespace gossamer {

// Examples with one label each, before they are divided among clients.
struct LabelledExamples {
  std::shared_ptr<const ExampleSet> set;
  std::vector<std::int32_t> labels;        // empty if the target is an array
  std::vector<std::int32_t> owners{};      // the natural client of each, numbered from 0; empty: not known
  std::vector<std::string> owner_names{};  // indexed by owner number; empty: not known
  bool names_decide = true;  // a split by content uses owner_names to order owners and seed draws
  // The index of each among the `stored` examples of the files. Empty: they are all, and in that order.
  std::vector<std::uint32_t> places{};
  std::int64_t stored = 0;
};

template <class Examples>
LabelledExamples with_labels(std::shared_ptr<const Examples> set) {
  const auto labels = set->labels();
  return {std::move(set), {labels.begin(), labels.end()}};
}

// Divides examples by the chosen partition and data.clients. Without a test set, data.test_fraction of them
// (per owner, if they have owners) are held out, as data.split says. Applies data.missing and
// data.standardize, both with statistics of the training examples. `dataset` is for messages.
std::unique_ptr<FederatedData> divide_labelled(const Options& options, const std::string& dataset,
                                               LabelledExamples train,
                                               std::shared_ptr<const ExampleSet> test = nullptr);

// Divides examples like divide_labelled(), but test examples may have owners: a natural client is tested on
// those with its name. `test.set` may be null. `source` describes the table that was read.
std::unique_ptr<FederatedData> divide_among_owners(const Options& options, const std::string& dataset,
                                                   LabelledExamples train, LabelledExamples test,
                                                   DataSource source = {});

}  // namespace gossamer
