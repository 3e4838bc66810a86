#include "client/trainers/batches/augmentation.h"

#include <algorithm>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "core/checksum.h"
#include "core/error.h"
#include "core/rng.h"
#include "datasets/pictures/crops.h"
#include "datasets/splits/content_split.h"

namespace gossamer {
namespace {

const char* const kCrop = "client.random_crop";
const char* const kFlip = "client.random_flip";

struct Extents {
  std::int64_t height, width;
};

// Shifts a plane by `down` and `right` pixels, and sets the uncovered pixels to `fill`.
template <class T>
void shift_plane(std::span<T> plane, Extents extents, std::int64_t down, std::int64_t right, T fill) {
  const std::vector<T> before(plane.begin(), plane.end());
  std::ranges::fill(plane, fill);
  const std::int64_t first = std::max<std::int64_t>(right, 0);
  const std::int64_t count = extents.width - std::abs(right);
  for (std::int64_t row = std::max<std::int64_t>(down, 0);
       row < extents.height + std::min<std::int64_t>(down, 0); ++row) {
    const auto from = before.begin() + (row - down) * extents.width + first - right;
    std::copy_n(from, count, plane.begin() + row * extents.width + first);
  }
}

template <class T>
void mirror_plane(std::span<T> plane, Extents extents) {
  for (std::int64_t row = 0; row < extents.height; ++row) {
    const auto begin = plane.begin() + row * extents.width;
    std::reverse(begin, begin + extents.width);
  }
}

// Returns whether the target is an image of the same size, whose pixels move with those of the features.
bool has_label_per_pixel(const ExampleShape& shape) {
  return shape.label_extents.size() >= 2 &&
         std::equal(shape.label_extents.end() - 2, shape.label_extents.end(), shape.features.end() - 2);
}

class AugmentedExamples final : public ExampleSet {
 public:
  struct Settings {
    std::uint64_t seed, client, round;
    std::int64_t padding;
    bool flips;
    std::vector<float> fill;  // padding value per channel
    bool by_content;
    double least_area;  // 0: no resized crops
    std::int64_t border_label;
  };
  AugmentedExamples(std::shared_ptr<const ExampleSet> examples, Settings settings)
      : examples_(std::move(examples)),
        settings_(std::move(settings)),
        seen_(static_cast<std::size_t>(examples_->size())) {}

  std::int64_t size() const override { return examples_->size(); }
  const ExampleShape& shape() const override { return examples_->shape(); }
  Origin origin(std::int64_t index) const override { return examples_->origin(index); }
  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* labels) const override {
    if (settings_.least_area == 0 || settings_.by_content) examples_->gather(indices, features, labels);
    const auto length = static_cast<std::size_t>(shape().feature_count());
    for (const std::int64_t index : indices) {
      augment({features, length}, {labels, static_cast<std::size_t>(shape().labels)},
              static_cast<std::uint64_t>(index));
      features += length;
      labels += shape().labels;
    }
  }

 private:
  void augment(std::span<float> image, std::span<std::int64_t> labels, std::uint64_t index) const {
    Rng rng(settings_.seed, Purpose::augmentation,
            settings_.by_content ? checksum_of(std::as_bytes(image)) : settings_.client | index << 32U,
            settings_.round | std::uint64_t{seen_[index]++} << 32U);
    const auto& features = shape().features;
    const Extents extents{features[features.size() - 2], features.back()};
    const auto offset = [&] {
      return static_cast<std::int64_t>(rng.below(2 * static_cast<std::uint64_t>(settings_.padding) + 1)) -
             settings_.padding;
    };
    const std::int64_t down = offset(), right = offset();
    const bool flipped = settings_.flips && rng.below(2) == 1;
    if (settings_.least_area > 0)
      examples_->gather_crop(static_cast<std::int64_t>(index), {settings_.least_area, rng}, image.data(),
                             labels.data());
    const std::size_t plane = image.size() / settings_.fill.size();
    for (std::size_t channel = 0; channel < settings_.fill.size(); ++channel) {
      const std::span<float> values = image.subspan(channel * plane, plane);
      if (down != 0 || right != 0) shift_plane(values, extents, down, right, settings_.fill[channel]);
      if (flipped) mirror_plane(values, extents);
    }
    if (!has_label_per_pixel(shape())) return;
    for (; !labels.empty(); labels = labels.subspan(plane)) {
      if (down != 0 || right != 0)
        shift_plane(labels.first(plane), extents, down, right, settings_.border_label);
      if (flipped) mirror_plane(labels.first(plane), extents);
    }
  }

  std::shared_ptr<const ExampleSet> examples_;
  Settings settings_;
  mutable std::vector<std::uint32_t> seen_;  // how often each example was gathered
};

}  // namespace

Augmentation::Augmentation(const Options& options)
    : seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      padding_(options.integer(kCrop)),
      flips_(options.flag(kFlip)),
      by_content_(splits_by_content(options)),
      least_area_(options.real("client.random_resized_crop")) {
  if (!is_none()) normalisation_ = Normalisation(options);
}

void Augmentation::check(const ExampleShape& shape) const {
  if (padding_ == 0 && !flips_) return;
  const std::string key =
      padding_ > 0 ? std::string(kCrop) + " = " + std::to_string(padding_) : std::string(kFlip) + " = true";
  if (shape.kind == FeatureKind::tokens || shape.features.size() < 2)
    throw ConfigError(key + ": the examples of data.dataset are not images; leave it out");
  if (padding_ >= std::min(shape.features.back(), shape.features[shape.features.size() - 2]))
    throw ConfigError(key + ": expected less than the images' extents");
  if (has_label_per_pixel(shape)) {
    if (padding_ > 0 && shape.has_numbers())
      throw ConfigError(key + ": the pixels that come in from outside have no number to learn; leave it out");
  } else if (shape.label_extents.size() >= 2 || (shape.may_ignore_labels() && !shape.is_multi_label)) {
    throw ConfigError(key +
                      ": the target has not the height and width of the image, so it cannot move with it; "
                      "leave it out");
  }
}

std::shared_ptr<const ExampleSet> Augmentation::of(const TrainTask& task) const {
  std::vector<float> fill;
  fill.reserve(channels_of(task.examples->shape()));
  for (std::size_t channel = 0; channel < channels_of(task.examples->shape()); ++channel)
    fill.push_back(normalisation_.zero(channel));
  return std::make_shared<AugmentedExamples>(
      task.examples,
      AugmentedExamples::Settings{seed_, static_cast<std::uint64_t>(task.client),
                                  static_cast<std::uint64_t>(task.round), padding_, flips_, std::move(fill),
                                  by_content_, least_area_, task.ignores_labels ? kIgnoredLabel : 0});
}

}  // namespace gossamer
