#include "datasets/arrays/stored_array.h"

#include <sys/stat.h>

#include <fstream>

#include "core/error.h"
#include "datasets/arrays/array_options.h"
#include "datasets/example_sets.h"
#include "datasets/files/data_file.h"
#include "datasets/on_demand/passes.h"

namespace gossamer {

StoredArray::StoredArray(const std::filesystem::path& path, std::optional<NpyType> type, std::size_t offset)
    : name_(path.string()), file_(path), written_ns_(modified_time_ns()) {
  if (type) {
    const std::size_t each = npy_value_bytes(*type);
    if (bytes() % each != 0)
      refuse_file(name_, bytes(), "ends within a value of " + std::to_string(each) + " bytes");
    array_ = {*type, {static_cast<std::int64_t>((bytes() - offset) / each)}};
    array_.offset = offset;
    return;
  }
  std::vector<std::byte> head(std::min<std::uint64_t>(bytes(), kMostNpyHeadBytes));
  file_.read(0, head);
  array_ = parse_npy_head(name_, head, bytes());
}

std::shared_ptr<StoredArray> StoredArray::open(const std::filesystem::path& path) {
  constexpr int kFirstOfMagic = 0x93;
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(path, ignored) || std::ifstream(path).get() != kFirstOfMagic)
    return nullptr;
  auto stored = std::make_shared<StoredArray>(path);
  if (stored->array_.fortran_order) return nullptr;
  return stored;
}

std::vector<NumberRange> StoredArray::subtract(std::vector<double> offsets) {
  constexpr std::uint64_t kSampleBytes = 1U << 22U;
  array_.subtracted = std::move(offsets);
  std::vector<std::byte> sample(std::min(bytes() - array_.offset, kSampleBytes));
  file_.read(array_.offset, sample);
  return npy_ranges(array_, sample);
}

void StoredArray::read(std::int64_t first, std::span<float> values, ReadOptions reading) const {
  const std::size_t each = npy_value_bytes(array_.type), at = static_cast<std::size_t>(first);
  std::vector<std::uint8_t> part(values.size() * each);
  file_.read(array_.offset + at * each, std::as_writable_bytes(std::span(part)));
  if (reading.pixels && array_.type == NpyType::uint8) {
    pixels_to_floats(part, values.data());
  } else {
    npy_to_floats(name_, array_, at, std::as_bytes(std::span(part)), reading.gaps, values);
  }
}

std::int64_t StoredArray::modified_time_ns() const {
  struct stat status {};
  return ::fstat(file_.descriptor(), &status) == 0
             ? status.st_mtim.tv_sec * 1'000'000'000 + status.st_mtim.tv_nsec
             : -1;
}

void StoredArray::check_unchanged() const {
  if (modified_time_ns() != written_ns_)
    throw FileError(name_ + ": the file has changed since it was opened");
}

float StoredArray::largest(PassResults& passes, float ignored) const {
  const auto measure = [&] {
    constexpr std::int64_t kTogether = 1 << 16;
    const std::int64_t count = product_of(array_.shape);
    PassProgress progress(count);
    std::vector<float> values;
    float most = -1;
    for (std::int64_t first = 0; first < count; first += kTogether) {
      values.resize(static_cast<std::size_t>(std::min(kTogether, count - first)));
      read(first, values, {});
      for (const float value : values) {
        if (value > most && value != ignored) most = value;
      }
      progress.report_done(first + std::ssize(values));
    }
    return std::vector{most};
  };
  const std::string file = std::filesystem::path(name_).filename().string();
  return passes.get(pass_keys::largest(array_.shape[0], ignored, file, written_ns_), measure).at(0);
}

}  // namespace gossamer
