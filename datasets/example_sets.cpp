#include "datasets/example_sets.h"

#include <algorithm>
#include <array>

#include "datasets/on_demand/passes.h"
#include "datasets/preparation/preparation.h"
#include "datasets/tables/missing.h"

namespace gossamer {
namespace {

// Those rows, of `width` values each, that are at `indices`.
template <class T>
std::vector<T> rows_at(std::span<const T> values, std::size_t width, std::span<const std::uint32_t> indices) {
  std::vector<T> chosen;
  chosen.reserve(indices.size() * width);
  for (const std::uint32_t i : indices) {
    const auto row = values.subspan(i * width, width);
    chosen.insert(chosen.end(), row.begin(), row.end());
  }
  return chosen;
}

std::int64_t* copy_labels(std::span<const std::int32_t> all, const ExampleShape& shape, std::int64_t example,
                          std::int64_t* labels) {
  return std::copy_n(all.begin() + example * shape.labels, shape.labels, labels);
}

// Some examples of a shared set. `holder` keeps the indices alive.
class Subset final : public ExampleSet {
 public:
  Subset(std::shared_ptr<const ExampleSet> whole, std::shared_ptr<const void> holder,
         std::span<const std::uint32_t> indices)
      : whole_(std::move(whole)), holder_(std::move(holder)), indices_(indices) {}

  std::int64_t size() const override { return static_cast<std::int64_t>(indices_.size()); }
  const ExampleShape& shape() const override { return whole_->shape(); }
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    gather_from_whole(indices, features, labels);
  }
  void gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
              std::int64_t* labels) const override {
    gather_from_whole(indices, tokens, labels);
  }
  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override {
    std::vector<std::uint32_t> translated;
    translated.reserve(indices.size());
    for (const std::uint32_t i : indices) translated.push_back(indices_[i]);
    return whole_->copy(translated);
  }
  Origin origin(std::int64_t index) const override {
    return whole_->origin(indices_[static_cast<std::size_t>(index)]);
  }
  void gather_crop(std::int64_t index, const RandomCrop& crop, float* features,
                   std::int64_t* labels) const override {
    whole_->gather_crop(indices_[static_cast<std::size_t>(index)], crop, features, labels);
  }

 private:
  template <class Feature>
  void gather_from_whole(std::span<const std::int64_t> indices, Feature* features,
                         std::int64_t* labels) const {
    constexpr std::size_t kChunk = 128;
    std::array<std::int64_t, kChunk> translated{};
    while (!indices.empty()) {
      const std::size_t count = std::min(kChunk, indices.size());
      for (std::size_t i = 0; i < count; ++i) translated[i] = indices_[static_cast<std::size_t>(indices[i])];
      whole_->gather(std::span(translated).first(count), features, labels);
      features += static_cast<std::int64_t>(count) * shape().feature_count();
      labels += static_cast<std::int64_t>(count) * shape().labels;
      indices = indices.subspan(count);
    }
  }

  std::shared_ptr<const ExampleSet> whole_;
  std::shared_ptr<const void> holder_;
  std::span<const std::uint32_t> indices_;
};

}  // namespace

PixelExamples::PixelExamples(ExampleShape shape, PixelBytes pixels, std::vector<std::int32_t> labels)
    : shape_(std::move(shape)), pixels_(std::move(pixels)), labels_(std::move(labels)) {}

void PixelExamples::gather(std::span<const std::int64_t> indices, float* features,
                           std::int64_t* labels) const {
  const auto width = static_cast<std::size_t>(shape_.feature_count());
  // Consecutive examples, as in an evaluation, are converted together.
  for (std::size_t begin = 0, end = 1; end <= indices.size(); ++end) {
    labels = copy_labels(labels_, shape_, indices[end - 1], labels);
    if (end < indices.size() && indices[end] == indices[end - 1] + 1) continue;
    const auto first = static_cast<std::size_t>(indices[begin]);
    pixels_to_floats(pixels_.values().subspan(first * width, (end - begin) * width),
                     features + begin * width);
    begin = end;
  }
}

std::shared_ptr<const ExampleSet> PixelExamples::copy(std::span<const std::uint32_t> indices) const {
  const auto width = static_cast<std::size_t>(shape_.feature_count());
  return std::make_shared<PixelExamples>(shape_, PixelBytes{rows_at(pixels_.values(), width, indices), 0},
                                         rows_at(labels(), static_cast<std::size_t>(shape_.labels), indices));
}

RealExamples::RealExamples(ExampleShape shape, std::vector<float> values, std::vector<std::int32_t> labels)
    : shape_(std::move(shape)), values_(std::move(values)), labels_(std::move(labels)) {}

void RealExamples::gather(std::span<const std::int64_t> indices, float* features,
                          std::int64_t* labels) const {
  const auto width = static_cast<std::size_t>(shape_.feature_count());
  for (std::int64_t index : indices) {
    const auto i = static_cast<std::size_t>(index);
    features = std::ranges::copy(std::span(values_).subspan(i * width, width), features).out;
    labels = copy_labels(labels_, shape_, index, labels);
  }
}

std::shared_ptr<const ExampleSet> RealExamples::copy(std::span<const std::uint32_t> indices) const {
  const auto width = static_cast<std::size_t>(shape_.feature_count());
  return std::make_shared<RealExamples>(shape_, rows_at(std::span<const float>(values_), width, indices),
                                        rows_at(labels(), static_cast<std::size_t>(shape_.labels), indices));
}

TokenExamples::TokenExamples(ExampleShape shape, std::shared_ptr<const std::vector<std::uint8_t>> tokens,
                             std::vector<std::uint32_t> starts)
    : shape_(std::move(shape)), tokens_(std::move(tokens)), starts_(std::move(starts)) {}

void TokenExamples::gather(std::span<const std::int64_t> indices, std::int64_t* tokens,
                           std::int64_t* labels) const {
  const auto window = static_cast<std::size_t>(shape_.feature_count());
  for (std::int64_t index : indices) {
    const auto text = std::span(*tokens_).subspan(starts_[static_cast<std::size_t>(index)], window + 1);
    tokens = std::ranges::copy(text.first(window), tokens).out;
    labels = std::ranges::copy(text.last(window), labels).out;
  }
}

std::shared_ptr<const ExampleSet> TokenExamples::copy(std::span<const std::uint32_t> indices) const {
  const auto length = static_cast<std::size_t>(shape_.feature_count()) + 1;
  std::vector<std::uint8_t> tokens;
  tokens.reserve(indices.size() * length);
  std::vector<std::uint32_t> starts;
  for (const std::uint32_t i : indices) {
    const auto text = std::span(*tokens_).subspan(starts_[i], length);
    starts.push_back(static_cast<std::uint32_t>(tokens.size()));
    tokens.insert(tokens.end(), text.begin(), text.end());
  }
  return std::make_shared<TokenExamples>(
      shape_, std::make_shared<const std::vector<std::uint8_t>>(std::move(tokens)), std::move(starts));
}

JoinedExamples::JoinedExamples(ExampleShape shape, std::vector<std::shared_ptr<const ExampleSet>> sets)
    : shape_(std::move(shape)), sets_(std::move(sets)) {
  std::int64_t end = 0;
  for (const auto& set : sets_) ends_.push_back(end += set->size());
}

void JoinedExamples::gather(std::span<const std::int64_t> indices, float* features,
                            std::int64_t* labels) const {
  const std::int64_t width = shape_.feature_count();
  for (const std::int64_t index : indices) {
    const auto [set, inside] = locate(index);
    set->gather(std::span(&inside, 1), features, labels);
    features += width;
    labels += shape_.labels;
  }
}

std::pair<const ExampleSet*, std::int64_t> JoinedExamples::locate(std::int64_t index) const {
  const auto set = static_cast<std::size_t>(std::ranges::upper_bound(ends_, index) - ends_.begin());
  return {sets_[set].get(), index - (set == 0 ? 0 : ends_[set - 1])};
}

ExampleSet::Origin JoinedExamples::origin(std::int64_t index) const {
  const auto [set, inside] = locate(index);
  return set->origin(inside);
}

void JoinedExamples::gather_crop(std::int64_t index, const RandomCrop& crop, float* features,
                                 std::int64_t* labels) const {
  const auto [set, inside] = locate(index);
  set->gather_crop(inside, crop, features, labels);
}

// One part for each run of examples from one set: a single one for a natural client.
std::shared_ptr<const ExampleSet> JoinedExamples::copy(std::span<const std::uint32_t> indices) const {
  constexpr std::size_t kMostParts = 64;
  if (indices.empty()) return nullptr;
  std::vector<std::shared_ptr<const ExampleSet>> parts;
  std::vector<std::uint32_t> inside;
  for (std::size_t i = 0; i < indices.size();) {
    const auto set = static_cast<std::size_t>(std::ranges::upper_bound(ends_, indices[i]) - ends_.begin());
    const std::int64_t begin = set == 0 ? 0 : ends_[set - 1];
    inside.clear();
    for (; i < indices.size() && indices[i] >= begin && indices[i] < ends_[set]; ++i)
      inside.push_back(static_cast<std::uint32_t>(indices[i] - begin));
    parts.push_back(sets_[set]->copy(inside));
    if (!parts.back() || parts.size() > kMostParts) return nullptr;
  }
  return std::make_shared<JoinedExamples>(shape_, std::move(parts));
}

DividedData::DividedData(std::shared_ptr<const ExampleSet> train, std::shared_ptr<const ExampleSet> test,
                         Division division, std::shared_ptr<const FeatureScale> scale)
    : train_(std::move(train)),
      test_(std::move(test)),
      division_(std::make_shared<const Division>(std::move(division))),
      scale_(std::move(scale)) {}

Preparation DividedData::preparation(std::optional<ClientId>) const {
  Preparation steps{shape().fill};
  if (scale_) steps.scales.push_back(*scale_);
  return steps;
}

std::shared_ptr<const ExampleSet> DividedData::client(ClientId client) const {
  return std::make_shared<Subset>(train_, division_, division_->of(client));
}

void for_each_example(const ExampleSet& examples, const std::function<void(std::span<const float>)>& see) {
  pass_over<float>(examples, [&](auto features, auto /*labels*/) { see(features); });
}

std::shared_ptr<const ExampleSet> pick(std::shared_ptr<const ExampleSet> whole,
                                       std::vector<std::uint32_t> indices) {
  const auto held = std::make_shared<const std::vector<std::uint32_t>>(std::move(indices));
  return std::make_shared<Subset>(std::move(whole), held, *held);
}

}  // namespace gossamer
