#include "datasets/splits/held_out.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <numeric>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "datasets/data_options.h"
#include "datasets/example_sets.h"
#include "datasets/on_demand/passes.h"
#include "datasets/partitions/partition.h"
#include "datasets/splits/content_split.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

// Ids of random streams; divide() uses 0, and the split among clients by content 2.
constexpr std::uint64_t kHeldOut = 1;
constexpr std::uint64_t kValidated = 3;

struct HeldOutSplit {
  std::vector<std::uint32_t> held, train;
};

std::int64_t rounded_share(std::int64_t examples, double fraction) {
  return std::llround(fraction * static_cast<double>(examples));
}

// Returns how many examples of each owner are held out; each keeps at least one to train on.
std::vector<std::int64_t> held_out_counts(const std::vector<std::int64_t>& counts, double fraction) {
  std::vector<std::int64_t> held_out;
  held_out.reserve(counts.size());
  for (const std::int64_t count : counts)
    held_out.push_back(count == 0 ? 0 : std::min(rounded_share(count, fraction), count - 1));
  if (std::ranges::all_of(held_out, [](std::int64_t count) { return count == 0; })) {
    const auto most = std::ranges::max_element(counts);
    held_out[static_cast<std::size_t>(most - counts.begin())] = std::min<std::int64_t>(1, *most - 1);
  }
  return held_out;
}

HeldOutSplit split_by_position(const std::string& dataset, const LabelledExamples& examples, double fraction,
                               Rng rng) {
  PartitionTask all;
  all.examples = examples.set->size();
  const auto counts =
      examples.owners.empty() ? std::vector<std::int64_t>{all.examples} : examples_per_owner(examples.owners);
  std::vector<std::int64_t> wanted = held_out_counts(counts, fraction);
  if (std::ranges::all_of(wanted, [](std::int64_t count) { return count == 0; }))
    throw FileError(dataset + ": one example" + (counts.size() > 1 ? " of each client" : "") +
                    "; expected at least one to train and one to test on");
  HeldOutSplit parts;
  for (const std::uint32_t i : shuffled_examples(all, rng)) {
    std::int64_t& left = wanted[examples.owners.empty() ? 0 : static_cast<std::size_t>(examples.owners[i])];
    (left > 0 ? parts.held : parts.train).push_back(i);
    if (left > 0) --left;
  }
  return parts;
}

HeldOutSplit split_by_draws(const std::vector<double>& draws, double fraction) {
  HeldOutSplit parts;
  for (std::uint32_t i = 0; i < draws.size(); ++i)
    (draws[i] < fraction ? parts.held : parts.train).push_back(i);
  return parts;
}

// Logs the indices of the held-out examples, so that other tools can be tested on the same ones.
void log_held_out(std::vector<std::uint32_t> held) {
  constexpr std::size_t kMostListed = 20'000;
  if (held.size() > kMostListed) return;
  std::ranges::sort(held);
  std::string list;
  for (const std::uint32_t i : held) list.append(list.empty() ? "" : ",").append(std::to_string(i + 1));
  log_debug("held-out examples, counted from 1 over all files: " + list);
}

}  // namespace

std::vector<std::int64_t> examples_per_owner(std::span<const std::int32_t> owners) {
  std::vector<std::int64_t> counts(owners.empty() ? 0
                                                  : static_cast<std::size_t>(std::ranges::max(owners)) + 1);
  for (const std::int32_t owner : owners) ++counts[static_cast<std::size_t>(owner)];
  return counts;
}

void keep_examples(LabelledExamples& examples, std::vector<std::uint32_t> chosen) {
  const auto pick_from = [&]<class T>(std::vector<T>& all) {
    if (all.empty()) return;
    std::vector<T> some;
    some.reserve(chosen.size());
    for (const std::uint32_t i : chosen) some.push_back(all[i]);
    all = std::move(some);
  };
  if (examples.places.empty()) {
    examples.stored = examples.set->size();
    examples.places = chosen;
  } else {
    pick_from(examples.places);
  }
  pick_from(examples.labels);
  pick_from(examples.owners);
  examples.set = pick(std::move(examples.set), std::move(chosen));
}

void keep_examples_of_owners(LabelledExamples& examples, const std::vector<bool>& stays) {
  std::vector<std::int32_t> numbers(stays.size(), -1);
  std::vector<std::string> names;
  for (std::size_t owner = 0; owner < stays.size(); ++owner) {
    if (!stays[owner]) continue;
    numbers[owner] = static_cast<std::int32_t>(names.size());
    names.push_back(examples.owner_names[owner]);
  }
  examples.owner_names = std::move(names);
  std::vector<std::uint32_t> chosen;
  for (std::uint32_t i = 0; i < examples.owners.size(); ++i) {
    std::int32_t& owner = examples.owners[i];
    owner = numbers[static_cast<std::size_t>(owner)];
    if (owner >= 0) chosen.push_back(i);
  }
  if (chosen.size() < examples.owners.size()) keep_examples(examples, std::move(chosen));
}

std::vector<std::uint32_t> all_indices(std::int64_t examples) {
  std::vector<std::uint32_t> all(static_cast<std::size_t>(examples));
  std::iota(all.begin(), all.end(), 0U);
  return all;
}

void drop_incomplete_examples(const std::string& dataset, const std::string& which,
                              LabelledExamples& examples) {
  const auto incomplete = cached_pass_result(*examples.set, pass_keys::kIncomplete,
                                             [&] { return count_missing(*examples.set).examples; });
  if (incomplete.empty()) return;
  std::vector<std::uint32_t> rest;
  std::ranges::set_difference(all_indices(examples.set->size()), incomplete, std::back_inserter(rest));
  log_info("data.missing = drop: " + std::to_string(incomplete.size()) + " of " +
           std::to_string(examples.set->size()) + " " + which + "examples are left out");
  if (rest.empty()) throw FileError(dataset + ": no " + which + "example has all its values");
  keep_examples(examples, std::move(rest));
}

LabelledExamples hold_out(const Options& options, const std::string& dataset, HoldOutPurpose use,
                          bool natural, LabelledExamples& examples) {
  const bool tests = use == HoldOutPurpose::testing;
  const double fraction = tests ? test_fraction(options) : options.real("data.validation_fraction");
  const std::uint64_t stream = tests ? kHeldOut : kValidated;
  const auto seed = static_cast<std::uint64_t>(options.integer("run.seed"));
  HeldOutSplit parts =
      splits_by_content(options) || splits_by_site(options)
          ? split_by_draws(uniform_draws_by_content(examples, natural, seed, stream), fraction)
          : split_by_position(dataset, examples, fraction, Rng(seed, Purpose::partition, stream));
  if (tests && !splits_by_content(options)) log_held_out(parts.held);
  LabelledExamples held = examples;
  keep_examples(held, std::move(parts.held));
  keep_examples(examples, std::move(parts.train));
  return held;
}

}  // namespace gossamer
