#pragma once

#include <algorithm>
#include <chrono>
#include <numeric>
#include <string>
#include <vector>

#include "datasets/on_demand/file_examples.h"

namespace gossamer {

// Logs the progress of a long pass over the data, at growing intervals.
class PassProgress {
 public:
  explicit PassProgress(std::int64_t total) : total_(total) {}
  void report_done(std::int64_t done);

 private:
  std::int64_t total_;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  double next_s_ = 3;
};

// Calls see(features, labels) for each example in turn, in bounded memory.
template <class Feature, class See>
void pass_over(const ExampleSet& examples, const See& see) {
  constexpr std::int64_t kMostValues = 1 << 16;
  const std::int64_t width = examples.shape().feature_count(), labels_each = examples.shape().labels;
  const std::int64_t together = std::clamp<std::int64_t>(kMostValues / (width + labels_each), 1, 256);
  std::vector<Feature> features(static_cast<std::size_t>(together * width));
  std::vector<std::int64_t> labels(static_cast<std::size_t>(together * labels_each)), indices;
  PassProgress progress(examples.size());
  for (std::int64_t begin = 0; begin < examples.size(); begin += together) {
    indices.resize(static_cast<std::size_t>(std::min(together, examples.size() - begin)));
    std::iota(indices.begin(), indices.end(), begin);
    examples.gather(indices, features.data(), labels.data());
    for (std::int64_t i = 0; i < std::ssize(indices); ++i)
      see(std::span<const Feature>(features.data() + i * width, static_cast<std::size_t>(width)),
          std::span<const std::int64_t>(labels.data() + i * labels_each,
                                        static_cast<std::size_t>(labels_each)));
    progress.report_done(begin + std::ssize(indices));
  }
}

// Calls see() for each label in turn. Requires classes, or numbers that are not yet scaled; no tokens.
void for_each_label(const ExampleSet& examples, const std::function<void(std::int64_t)>& see);

// Returns a name that distinguishes these examples from other subsets of the same files.
std::string name_of_subset(const ExampleSet& examples);

// Returns compute(). For examples that are read on demand it is called once per name and run.
template <class Compute>
auto cached_pass_result(const ExampleSet& examples, const std::string& name, const Compute& compute) {
  if (!examples.is_on_demand()) return compute();
  return examples.origin(0).files->passes()->get(pass_keys::of_subset(name, name_of_subset(examples)),
                                                 compute);
}

}  // namespace gossamer
