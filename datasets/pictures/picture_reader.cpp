#include "datasets/pictures/picture_reader.h"

#include <algorithm>
#include <utility>

#include "core/checksum.h"
#include "core/errors/data_error.h"
#include "core/logging.h"
#include "datasets/on_demand/passes.h"
#include "datasets/pictures/crops.h"
#include "datasets/pictures/fast_scaler.h"
#include "datasets/pictures/picture_remarks.h"

namespace gossamer {
namespace {

// Returns whether the picture has 16 bits, and uses less than an eighth of their range.
bool is_dark_16_bit_picture(const Raster& raster) {
  for (std::size_t i = 0; raster.is_deep && i < raster.samples(); ++i) {
    if (raster.at(i) > raster.white() / 8) return false;
  }
  return raster.is_deep;
}

class PictureExamples final : public FileExamples {
 public:
  PictureExamples(LabelledFiles listed, PictureReadOptions reading, ExampleShape shape)
      : FileExamples(std::move(shape), std::ssize(listed.files), std::move(listed.labels), reading.passes),
        files_(std::move(listed.files)),
        reading_(std::move(reading)),
        cache_(reading_.budget) {}

  // Determines the shape. Call it before the set is shared between threads.
  void open() {
    if (reading_.height == 0) {
      const Raster first = read_picture(files_.front());
      reading_.height = first.height;
      reading_.width = first.width;
    }
    is_whole_ = std::cmp_less(size() * (reading_.channels == 1 ? 1 : 3) * reading_.height * reading_.width,
                              kLargeSetBytes);
    constexpr std::int64_t kEnoughScans = 20;
    bool is_dark = true;
    PassProgress progress(size());
    for (std::int64_t i = 0; i < size() && (is_whole_ || (is_dark && i < kEnoughScans)); ++i) {
      const auto raster = cached_picture(i);
      is_dark = is_dark && is_dark_16_bit_picture(*raster);
      progress.report_done(i + 1);
    }
    if (reading_.channels == 0) reading_.channels = find_channel_count();
    shape_.features = {reading_.channels, reading_.height, reading_.width};
    remarks_.log_new_changes(reading_.channels);
    if (is_dark)
      log_info(files_.front() +
               " and the others use less than an eighth of their 16 bits' range; training needs "
               "data.standardize = true");
  }

  Origin origin(std::int64_t index) const override { return {is_whole_ ? nullptr : this, index}; }

  // Limits the checksum to 100 photos, since shrinking is slow. With stb or no scaler there is no limit, so
  // that stored runs keep their checksums.
  std::int64_t max_checksum_examples() const override {
    return shape_.crop > 0 || (reading_.scales && reading_.scaler == Scaler::fast) ? 100 : size();
  }

  using ExampleSet::gather;
  void gather(std::span<const std::int64_t> indices, float* features, std::int64_t* classes) const override {
    for (const std::int64_t index : indices) {
      write_float_planes(*cached_picture(index), reading_.channels, features);
      features += shape_.feature_count();
      *classes++ = labels()[static_cast<std::size_t>(index)];
    }
    remarks_.log_new_changes(reading_.channels);
  }

  void gather_crop(std::int64_t index, const RandomCrop& crop, float* features,
                   std::int64_t* classes) const override {
    write_float_planes(decode_cropped(index, random_crop_region(reading_.width, crop), ScaleFilter::bilinear),
                       reading_.channels, features);
    *classes = labels()[static_cast<std::size_t>(index)];
    remarks_.log_new_changes(reading_.channels);
  }

  std::shared_ptr<const ExampleSet> copy(std::span<const std::uint32_t> indices) const override {
    if (!is_whole_) return nullptr;
    LabelledFiles chosen;
    for (const std::uint32_t i : indices) {
      chosen.files.push_back(files_[i]);
      chosen.labels.push_back(labels()[i]);
    }
    auto part = std::make_shared<PictureExamples>(std::move(chosen), reading_, shape_);
    part->is_whole_ = true;
    for (std::int64_t at = 0; const std::uint32_t i : indices) part->cache_.keep(at++, cached_picture(i));
    return part;
  }

 private:
  int find_channel_count() const {
    std::uint64_t names = 0;
    for (const std::string& file : files_) names += checksum_of(file);
    const auto search = [&] {
      PassProgress progress(size());
      for (std::int64_t i = 0; i < size(); progress.report_done(++i)) {
        if (cached_picture(i)->channels == 3) return std::vector{3};
      }
      return std::vector{1};
    };
    return passes()->get(pass_keys::channels(names), search) == std::vector{3} ? 3 : 1;
  }

  std::shared_ptr<const Raster> cached_picture(std::int64_t index) const {
    if (auto known = cache_.find(index)) return known;
    auto raster = std::make_shared<const Raster>(
        shape_.crop > 0
            ? decode_cropped(index, centre_crop_region(reading_.width, shape_.crop), ScaleFilter::bicubic)
            : decode_resized(index));
    is_whole_ ? cache_.keep(index, raster) : cache_.keep_if_room(index, raster);
    return raster;
  }

  Raster decode_file(std::int64_t index, const WantedRegion* part) const {
    const std::string& file = files_[static_cast<std::size_t>(index)];
    Raster raster = with_data_errors([&] { return read_picture(file, part); });
    remarks_.note(raster, file);
    if (reading_.channels == 1 && raster.channels == 3) return to_grey(raster);
    return raster;
  }

  Raster decode_cropped(std::int64_t index, const WantedRegion& part, ScaleFilter filter) const {
    const Raster raster = decode_file(index, &part);
    Raster scaled = blank_raster(reading_.width, reading_.height, raster.channels, raster.is_deep);
    scale_fast(raster, scaled, filter);
    return scaled;
  }

  Raster decode_resized(std::int64_t index) const {
    Raster raster = decode_file(index, nullptr);
    if (raster.height == reading_.height && raster.width == reading_.width) return raster;
    if (reading_.scales) return resize_raster(raster, reading_.width, reading_.height, reading_.scaler);
    const auto text = [](int width, int height) {
      return std::to_string(width) + " x " + std::to_string(height);
    };
    throw DataError(files_[static_cast<std::size_t>(index)] + ": " + text(raster.width, raster.height) +
                    " pixels" + (raster.was_turned ? " when it is upright" : "") + "; expected " +
                    text(reading_.width, reading_.height) +
                    " as the first training image (data.pictures.size = N scales all to N x N)");
  }

  std::vector<std::string> files_;
  PictureReadOptions reading_;
  bool is_whole_ = false;
  mutable PictureCache cache_;
  mutable PictureConversionLog remarks_;
};

}  // namespace

std::shared_ptr<const ExampleSet> read_picture_files(LabelledFiles listed, PictureReadOptions reading,
                                                     ExampleShape shape) {
  auto examples = std::make_shared<PictureExamples>(std::move(listed), std::move(reading), std::move(shape));
  examples->open();
  return examples;
}

}  // namespace gossamer
