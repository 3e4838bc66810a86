#include "cli/added/test_overlap.h"

#include <algorithm>
#include <set>

#include "core/checksum.h"

namespace gossamer {
namespace {

std::vector<std::uint64_t> first_example_checksums(const ExampleSet& examples, std::int64_t most) {
  std::vector<float> features(static_cast<std::size_t>(examples.shape().feature_count()));
  std::vector<std::int64_t> labels(static_cast<std::size_t>(examples.shape().labels));
  std::vector<std::uint64_t> checksums;
  for (std::int64_t index = 0; index < std::min(examples.size(), most); ++index) {
    examples.gather({&index, 1}, features.data(), labels.data());
    checksums.push_back(checksum_of(std::as_bytes(std::span(features))) +
                        3 * checksum_of(std::as_bytes(std::span(labels))));
  }
  return checksums;
}

}  // namespace

bool overlaps_training_set(const ExampleSet& test, const ExampleSet& training, bool is_thorough) {
  const std::vector<std::uint64_t> trained = first_example_checksums(training, is_thorough ? 20'000 : 300),
                                   tested = first_example_checksums(test, is_thorough ? 1000 : 300);
  const std::multiset<std::uint64_t> known(trained.begin(), trained.end());
  const auto found =
      static_cast<double>(std::ranges::count_if(tested, [&](auto one) { return known.contains(one); }));
  // Count the duplicates within the training set, which tell how often a test example would match by chance.
  // They are common in data with few distinct rows, such as ids.
  const auto twins = static_cast<double>(std::ranges::count_if(trained, [&](auto one) {
    const auto next = std::next(known.lower_bound(one));
    return next != known.end() && *next == one;
  }));
  const auto read = static_cast<double>(trained.size()), tests = static_cast<double>(tested.size());
  const double by_chance = tests * twins / read,
               if_all_leak = tests * read / static_cast<double>(training.size());
  return found > 2 * by_chance + std::max(3.0, 0.1 * if_all_leak);
}

}  // namespace gossamer
