#include "datasets/splits/content_split.h"

#include <algorithm>
#include <array>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/rng.h"
#include "core/settings/run_kind.h"
#include "datasets/on_demand/passes.h"

namespace gossamer {
namespace {

constexpr const char* kSplitKey = "data.split";

std::uint64_t checksum_of_pair(std::uint64_t first, std::uint64_t second) {
  const std::array<std::uint64_t, 2> both{first, second};
  return checksum_of(std::as_bytes(std::span(both)));
}

template <class Feature>
std::vector<std::uint64_t> example_checksums_as(const ExampleSet& examples) {
  std::vector<std::uint64_t> sums;
  sums.reserve(static_cast<std::size_t>(examples.size()));
  pass_over<Feature>(examples, [&](auto features, auto labels) {
    sums.push_back(
        checksum_of_pair(checksum_of(std::as_bytes(features)), checksum_of(std::as_bytes(labels))));
  });
  return sums;
}

std::vector<std::uint64_t> example_checksums(const ExampleSet& examples) {
  return examples.shape().kind == FeatureKind::tokens ? example_checksums_as<std::int64_t>(examples)
                                                      : example_checksums_as<float>(examples);
}

// Returns a checksum per example; requires unprepared examples. One pass over the files serves all subsets.
std::vector<std::uint64_t> raw_example_checksums(const ExampleSet& examples) {
  if (!examples.is_on_demand()) return example_checksums(examples);
  const FileExamples& files = *examples.origin(0).files;
  const auto all = cached_pass_result(files, pass_keys::kChecksums, [&] { return example_checksums(files); });
  std::vector<std::uint64_t> sums;
  sums.reserve(static_cast<std::size_t>(examples.size()));
  for (std::int64_t i = 0; i < examples.size(); ++i)
    sums.push_back(all.at(static_cast<std::size_t>(examples.origin(i).index)));
  return sums;
}

}  // namespace

std::vector<double> uniform_draws_by_content(const LabelledExamples& examples, bool by_owner,
                                             std::uint64_t seed, std::uint64_t stream) {
  const std::vector<std::uint64_t> sums = raw_example_checksums(*examples.set);
  // Duplicates are counted per owner, so that one owner's examples do not move another's.
  std::vector<std::tuple<std::uint64_t, std::int32_t, std::size_t>> sorted;
  sorted.reserve(sums.size());
  for (std::size_t i = 0; i < sums.size(); ++i) {
    const std::int32_t owner = by_owner ? examples.owners[i] : 0;
    std::uint64_t key = sums[i];
    if (by_owner && examples.names_decide && !examples.owner_names.empty())
      key = checksum_of_pair(key, checksum_of(examples.owner_names[static_cast<std::size_t>(owner)]));
    sorted.emplace_back(key, owner, i);
  }
  std::ranges::sort(sorted);
  std::vector<double> draws(sums.size());
  std::optional<std::pair<std::uint64_t, std::int32_t>> last;
  for (std::uint64_t copy = 0; const auto& [key, owner, index] : sorted) {
    copy = std::exchange(last, std::pair(key, owner)) == std::pair(key, owner) ? copy + 1 : 0;
    draws[index] = Rng(seed, Purpose::partition, key, stream << 32U | copy).uniform();
  }
  return draws;
}

void number_owners_by_name(LabelledExamples& examples) {
  if (examples.owner_names.empty() || !examples.names_decide) return;
  std::vector<std::string> sorted = examples.owner_names;
  std::ranges::sort(sorted);
  for (std::int32_t& owner : examples.owners) {
    const std::string& name = examples.owner_names[static_cast<std::size_t>(owner)];
    owner = static_cast<std::int32_t>(std::ranges::lower_bound(sorted, name) - sorted.begin());
  }
  examples.owner_names = std::move(sorted);
}

std::uint64_t fingerprint_of(const ExampleSet& examples) {
  const auto sums = cached_pass_result(examples, pass_keys::kPreparedChecksums,
                                       [&] { return example_checksums(examples); });
  return checksum_of(std::as_bytes(std::span(sums)));
}

void check_readable(const ExampleSet& examples) {
  if (examples.is_on_demand()) raw_example_checksums(examples);
}

}  // namespace gossamer
