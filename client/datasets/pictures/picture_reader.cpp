#include "client/datasets/pictures/picture_reader.h"

#include <algorithm>
#include <utility>

#include "client/datasets/example_sets.h"
#include "client/datasets/pictures/formats/raster.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/system/input_memory.h"

namespace gossamer {
namespace {

// The pictures that have something in common, for one line of the log.
class PictureTally {
 public:
  void count_if(bool applies, const std::filesystem::path& file) {
    if (applies && count_++ == 0) first_ = file.string();
  }
  void tell(void (*log)(const std::string&), const std::string& fact) const {
    if (count_ == 0) return;
    log(first_ + (count_ > 1 ? " and " + std::to_string(count_ - 1) + " more" : "") + ": " + fact);
  }

 private:
  std::size_t count_ = 0;
  std::string first_;
};

// Each plane three times.
template <class Sample>
void repeat_planes(std::vector<Sample>& samples, std::size_t plane) {
  const std::size_t count = samples.size() / plane;
  samples.resize(3 * samples.size());
  for (std::size_t to = 3 * count; to-- > 1;)
    std::copy_n(&samples[to / 3 * plane], plane, &samples[to * plane]);
}

// Pictures one after another, channel by channel: as bytes, or as floats from the first one of 16 bits on.
class PictureReader {
 public:
  PictureReader(PictureExtents extents, std::size_t count)
      : extents_(extents), count_(count), finds_channels_(extents.channels == 0) {}

  void add(const std::filesystem::path& file) {
    Raster raster = read_picture(file);
    turned_.count_if(raster.was_turned, file);
    transparent_.count_if(raster.was_transparent, file);
    vanished_.count_if(raster.vanished_on_white, file);
    with_frames_.count_if(raster.has_more_frames, file);
    grey_.count_if(raster.channels == 1, file);
    coloured_.count_if(raster.channels == 3, file);
    if (!finds_channels_ && extents_.channels == 1 && raster.channels == 3) raster = in_grey(raster);
    fit(raster, file);
    make_room(raster, file);
    append(raster);
  }

  std::shared_ptr<const ExampleSet> finish(ExampleShape shape, std::vector<std::int32_t> labels) {
    turned_.tell(log_info, "turned upright, by the orientation in the file");
    transparent_.tell(log_info, "transparent pixels are laid on white");
    vanished_.tell(log_warning, "white on a transparent ground, so all white; save it with a dark ground");
    with_frames_.tell(log_warning, "several frames or pages; only the first is read");
    if (extents_.channels == 3) grey_.tell(log_info, "grey, read as colour");
    if (extents_.channels == 1) coloured_.tell(log_info, "colour, read as grey");
    shape.features = {extents_.channels, extents_.height, extents_.width};
    if (!is_deep_)
      return std::make_shared<const PixelExamples>(std::move(shape), PixelBytes{std::move(bytes_), 0},
                                                   std::move(labels));
    constexpr float kDark = 1.0F / 8;
    if (std::ranges::max(floats_) < kDark)
      log_info(first_ +
               " and the others use less than an eighth of their 16 bits' range; training needs "
               "data.standardize = true");
    return std::make_shared<const RealExamples>(std::move(shape), std::move(floats_), std::move(labels));
  }

 private:
  static std::string extents_text(int width, int height) {
    return std::to_string(width) + " x " + std::to_string(height);
  }

  std::size_t plane() const {
    return static_cast<std::size_t>(extents_.height) * static_cast<std::size_t>(extents_.width);
  }

  void fit(Raster& raster, const std::filesystem::path& file) {
    if (extents_.height == 0) {
      extents_.height = raster.height;
      extents_.width = raster.width;
    }
    if (raster.height == extents_.height && raster.width == extents_.width) return;
    if (!extents_.scales) {
      throw FileError(file.string() + ": " + extents_text(raster.width, raster.height) + " pixels" +
                      (raster.was_turned ? " when it is upright" : "") + "; expected " +
                      extents_text(extents_.width, extents_.height) +
                      " as the first training image (data.pictures.size = N scales all to N x N)");
    }
    raster = scaled_to(raster, extents_.width, extents_.height, extents_.scaler);
  }

  // For all pictures at once, so that a set that is too large is refused at its first one.
  void make_room(const Raster& raster, const std::filesystem::path& file) {
    const int channels = std::max(extents_.channels, raster.channels);
    const bool is_deep = is_deep_ || raster.is_deep;
    if (!first_.empty() && channels == extents_.channels && is_deep == is_deep_) return;
    if (first_.empty()) first_ = file.string();
    const std::size_t samples = count_ * static_cast<std::size_t>(channels) * plane();
    require_memory(file.string() + ": a set of " + std::to_string(count_) + " such images, of " +
                       extents_text(extents_.width, extents_.height) + " pixels",
                   samples * (is_deep ? sizeof(float) : 1),
                   "a smaller data.pictures.size = N scales all to N x N");
    if (is_deep) {
      floats_.reserve(samples);
    } else {
      bytes_.reserve(samples);
    }
    if (is_deep && !is_deep_) {
      floats_.resize(bytes_.size());
      pixels_to_floats(bytes_, floats_.data());
      bytes_ = std::vector<std::uint8_t>();
    }
    if (channels > extents_.channels) {
      repeat_planes(bytes_, plane());
      repeat_planes(floats_, plane());
    }
    extents_.channels = channels;
    is_deep_ = is_deep;
  }

  void append(const Raster& raster) {
    const auto step = static_cast<std::size_t>(raster.channels);
    const std::size_t samples = raster.samples();
    const auto white = static_cast<float>(raster.white());
    for (std::size_t channel = 0; channel < static_cast<std::size_t>(extents_.channels); ++channel) {
      for (std::size_t i = channel % step; i < samples; i += step) {
        if (is_deep_) {
          floats_.push_back(static_cast<float>(raster.at(i)) / white);
        } else {
          bytes_.push_back(raster.bytes[i]);
        }
      }
    }
  }

  PictureExtents extents_;
  std::size_t count_;
  bool finds_channels_;
  bool is_deep_ = false;
  std::string first_;
  std::vector<std::uint8_t> bytes_;
  std::vector<float> floats_;
  PictureTally turned_, transparent_, vanished_, with_frames_, grey_, coloured_;
};

}  // namespace

std::shared_ptr<const ExampleSet> read_picture_files(std::span<const std::filesystem::path> files,
                                                     std::vector<std::int32_t> labels, PictureExtents extents,
                                                     ExampleShape shape) {
  PictureReader reader(extents, files.size());
  for (const std::filesystem::path& file : files) within_memory(file.string(), [&] { reader.add(file); });
  return reader.finish(std::move(shape), std::move(labels));
}

}  // namespace gossamer
