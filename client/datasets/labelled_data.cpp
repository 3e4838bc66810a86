#include "client/datasets/labelled_data.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <iterator>
#include <numeric>
#include <span>
#include <utility>

#include "client/datasets/content_split.h"
#include "client/datasets/data_options.h"
#include "client/datasets/example_sets.h"
#include "client/datasets/missing.h"
#include "client/datasets/partition.h"
#include "client/datasets/standardized.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

// The stream of random numbers that holds examples out for testing; divide() uses number 0.
constexpr std::uint64_t kHeldOut = 1;
constexpr std::uint64_t kDealt = 2;  // by content

std::vector<std::int64_t> count_owners(std::span<const std::int32_t> owners) {
  std::vector<std::int64_t> counts(owners.empty() ? 0
                                                  : static_cast<std::size_t>(std::ranges::max(owners)) + 1);
  for (const std::int32_t owner : owners) ++counts[static_cast<std::size_t>(owner)];
  return counts;
}

std::int64_t share_of(std::int64_t examples, double fraction) {
  return std::llround(fraction * static_cast<double>(examples));
}

// Anew from 0, in their order, if some have no examples any more.
void number_owners(std::vector<std::int32_t>& owners) {
  std::int32_t next = 0;
  std::vector<std::int32_t> numbers;
  for (const std::int64_t count : count_owners(owners)) numbers.push_back(count > 0 ? next++ : -1);
  for (std::int32_t& owner : owners) owner = numbers[static_cast<std::size_t>(owner)];
}

void keep(LabelledExamples& examples, std::vector<std::uint32_t> chosen) {
  const auto pick_from = [&](std::vector<std::int32_t>& all) {
    if (all.empty()) return;
    std::vector<std::int32_t> some;
    some.reserve(chosen.size());
    for (const std::uint32_t i : chosen) some.push_back(all[i]);
    all = std::move(some);
  };
  pick_from(examples.labels);
  pick_from(examples.owners);
  examples.set = pick(std::move(examples.set), std::move(chosen));
}

// How many examples of each owner are held out; each keeps one to train on.
std::vector<std::int64_t> held_out_of(const std::vector<std::int64_t>& counts, double fraction) {
  std::vector<std::int64_t> held_out;
  held_out.reserve(counts.size());
  for (const std::int64_t count : counts)
    held_out.push_back(count == 0 ? 0 : std::min(share_of(count, fraction), count - 1));
  if (std::ranges::all_of(held_out, [](std::int64_t count) { return count == 0; })) {
    const auto most = std::ranges::max_element(counts);
    held_out[static_cast<std::size_t>(most - counts.begin())] = std::min<std::int64_t>(1, *most - 1);
  }
  return held_out;
}

std::shared_ptr<const ExampleSet> hold_out(const Options& options, const std::string& dataset,
                                           LabelledExamples& examples) {
  PartitionTask all;
  all.examples = examples.set->size();
  const double fraction = test_fraction(options);
  const auto counts =
      examples.owners.empty() ? std::vector<std::int64_t>{all.examples} : count_owners(examples.owners);
  std::vector<std::int64_t> wanted = held_out_of(counts, fraction);
  if (std::ranges::all_of(wanted, [](std::int64_t count) { return count == 0; }))
    throw FileError(dataset + ": one example" + (counts.size() > 1 ? " of each client" : "") +
                    "; expected at least one to train and one to test on");
  Rng rng(static_cast<std::uint64_t>(options.integer("run.seed")), Purpose::partition, kHeldOut);
  std::vector<std::uint32_t> test;
  std::vector<std::uint32_t> train;
  for (const std::uint32_t i : shuffled_examples(all, rng)) {
    std::int64_t& left = wanted[examples.owners.empty() ? 0 : static_cast<std::size_t>(examples.owners[i])];
    (left > 0 ? test : train).push_back(i);
    if (left > 0) --left;
  }
  auto held_out = pick(examples.set, std::move(test));
  keep(examples, std::move(train));
  return held_out;
}

std::shared_ptr<const ExampleSet> hold_out_by_content(const Options& options, bool by_owner,
                                                      LabelledExamples& examples) {
  const double fraction = test_fraction(options);
  const std::vector<double> draws =
      draws_by_content(examples, by_owner, static_cast<std::uint64_t>(options.integer("run.seed")), kHeldOut);
  std::vector<std::uint32_t> test;
  std::vector<std::uint32_t> train;
  for (std::uint32_t i = 0; i < draws.size(); ++i) (draws[i] < fraction ? test : train).push_back(i);
  auto held_out = pick(examples.set, std::move(test));
  keep(examples, std::move(train));
  return held_out;
}

Division divide_by_content(const Partition& partition, const PartitionTask& task,
                           const LabelledExamples& examples) {
  if (partition.one_source() || (task.clients == 1 && task.examples > 0)) return partition.divide(task);
  if (task.clients > 1) check_enough(task);
  std::vector<std::vector<std::uint32_t>> lists(static_cast<std::size_t>(task.clients));
  if (task.examples == 0) return Division(lists);
  const std::vector<std::size_t> clients =
      partition.assign(task, draws_by_content(examples, false, task.seed, kDealt));
  for (std::uint32_t i = 0; i < clients.size(); ++i) lists[clients[i]].push_back(i);
  return Division(lists);
}

// data.missing = drop. An owner without a complete example is none, unless `keeps_owners`.
void drop_incomplete(const std::string& dataset, LabelledExamples& train,
                     std::shared_ptr<const ExampleSet>& test, bool keeps_owners) {
  const auto complete = [&](const ExampleSet& examples, const std::string& which) {
    const std::vector<std::uint32_t> incomplete = count_missing(examples).examples;
    std::vector<std::uint32_t> all(static_cast<std::size_t>(examples.size())), rest;
    std::iota(all.begin(), all.end(), 0U);
    std::ranges::set_difference(all, incomplete, std::back_inserter(rest));
    if (!incomplete.empty())
      log_info("data.missing = drop: " + std::to_string(incomplete.size()) + " of " +
               std::to_string(all.size()) + " " + which + "examples are left out");
    if (rest.empty()) throw FileError(dataset + ": no " + which + "example has all its values");
    return rest;
  };
  std::vector<std::uint32_t> rest = complete(*train.set, "");
  if (std::ssize(rest) < train.set->size()) {
    keep(train, std::move(rest));
    if (!keeps_owners) number_owners(train.owners);
  }
  if (test == nullptr) return;
  rest = complete(*test, "test ");
  if (std::ssize(rest) < test->size()) test = pick(std::move(test), std::move(rest));
}

void fill_missing(const Options& options, const std::string& dataset, LabelledExamples& train,
                  std::shared_ptr<const ExampleSet>& test) {
  const std::vector<float> fill = fill_of(options, dataset, *train.set);
  const std::int64_t missing = count_missing(*train.set).values + count_missing(*test).values;
  const std::int64_t values = (train.set->size() + test->size()) * std::ssize(fill);
  log_info("data.missing = mean: " + std::to_string(missing) + " of " + std::to_string(values) +
           " values are missing and replaced by " +
           (options.text("data.fill").empty() ? "the means of their features" : "data.fill"));
  train.set = filled(std::move(train.set), fill);
  test = filled(std::move(test), fill);
}

// Leaves the `most` owners with the most examples, numbered anew in their order.
void keep_largest_owners(LabelledExamples& examples, std::vector<std::int64_t> counts, std::size_t most) {
  std::vector<std::size_t> order(counts.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::stable_sort(order, std::greater{}, [&](std::size_t owner) { return counts[owner]; });
  order.resize(most);
  std::ranges::sort(order);
  std::vector<std::int32_t> number(counts.size(), -1);
  for (std::size_t i = 0; i < order.size(); ++i) number[order[i]] = static_cast<std::int32_t>(i);
  std::vector<std::uint32_t> chosen;
  for (std::size_t i = 0; i < examples.owners.size(); ++i) {
    std::int32_t& owner = examples.owners[i];
    owner = number[static_cast<std::size_t>(owner)];
    if (owner >= 0) chosen.push_back(static_cast<std::uint32_t>(i));
  }
  keep(examples, std::move(chosen));
}

// The number of clients under the natural partition: all owners, or as many as data.clients says.
// `counts` ranks the owners.
std::int64_t choose_owners(const Options& options, const std::string& dataset, LabelledExamples& examples,
                           const std::vector<std::int64_t>& counts) {
  const auto owners = static_cast<std::int64_t>(counts.size());
  if (!options.given("data.clients")) return owners;
  const std::int64_t wanted = options.integer("data.clients");
  if (wanted > owners)
    throw ConfigError("data.clients = " + std::to_string(wanted) + ": " + dataset + " has examples of " +
                      std::to_string(owners) + " clients, so at most that many; leave it out for all");
  if (wanted < owners) keep_largest_owners(examples, counts, static_cast<std::size_t>(wanted));
  return wanted;
}

}  // namespace

std::unique_ptr<FederatedData> divide_labelled(const Options& options, const std::string& dataset,
                                               LabelledExamples train,
                                               std::shared_ptr<const ExampleSet> test) {
  const MissingRule missing = missing_rule(options);
  const std::unique_ptr<Partition> partition = partitions().make(options);
  const bool natural = partition->one_source() && !train.owners.empty();
  const bool by_content = splits_by_content(options);
  if (by_content) number_owners_by_name(train);
  // By content all owners rank alike and stay clients, so that no example decides who is one.
  const std::vector<std::int64_t> alike(count_owners(train.owners).size(), 1);
  if (missing == MissingRule::drop) drop_incomplete(dataset, train, test, by_content);
  const bool holds_out = test == nullptr;
  if (holds_out)
    test = by_content ? hold_out_by_content(options, natural, train) : hold_out(options, dataset, train);
  const std::int64_t clients =
      natural ? choose_owners(options, dataset, train, by_content ? alike : count_owners(train.owners))
              : options.integer("data.clients");
  if (missing == MissingRule::mean) fill_missing(options, dataset, train, test);
  std::shared_ptr<const FeatureScale> scale;
  if (options.flag("data.standardize")) {
    if (train.set->shape().kind == FeatureKind::tokens)
      throw ConfigError("data.standardize = true: " + dataset + " has texts, not numbers; leave it out");
    scale = std::make_shared<const FeatureScale>(measure_scale(*train.set));
    train.set = standardized(std::move(train.set), scale);
    test = standardized(std::move(test), scale);
  }
  PartitionTask task;
  task.clients = clients;
  task.dataset = dataset;
  task.examples = train.set->size();
  task.classes = train.set->shape().classes;
  if (!train.set->shape().has_numbers()) task.labels = train.labels;
  task.owners = train.owners;
  task.seed = static_cast<std::uint64_t>(options.integer("run.seed"));
  Division division = by_content ? divide_by_content(*partition, task, train) : partition->divide(task);
  auto data = std::make_unique<DividedData>(std::move(train.set), std::move(test), std::move(division),
                                            std::move(scale));
  if (holds_out) data->note_held_out();
  return data;
}

}  // namespace gossamer
