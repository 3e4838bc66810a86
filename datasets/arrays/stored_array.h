#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "core/files.h"
#include "datasets/arrays/npy.h"
#include "datasets/on_demand/pass_results.h"

namespace gossamer {

// An array that stays in its file. It is read and not mapped, since a mapped file that shrinks causes a
// signal. Thread-safe. All members throw FileError.
class StoredArray {
 public:
  // Opens a .npy file or, given a type, a file of bare values that begin at `offset` and must all be there.
  explicit StoredArray(const std::filesystem::path& path, std::optional<NpyType> type = std::nullopt,
                       std::size_t offset = 0);
  // Returns null unless the path is an uncompressed .npy file in which each example lies in one piece.
  static std::shared_ptr<StoredArray> open(const std::filesystem::path& path);
  // Sets NpyArray::subtracted, and returns npy_ranges() of the first examples. Call it before any read().
  std::vector<NumberRange> subtract(std::vector<double> offsets);

  const std::string& name() const { return name_; }
  const NpyArray& array() const { return array_; }
  std::uint64_t bytes() const { return file_.size(); }

  struct ReadOptions {
    bool pixels = false, gaps = false;  // `pixels` divides bytes by 255, and `gaps` allows NaN
  };
  // Reads values from index `first` on.
  void read(std::int64_t first, std::span<float> values, ReadOptions reading) const;
  // Throws if the file has changed since it was opened. Call it after reading.
  void check_unchanged() const;
  // Returns the largest value other than `ignored`, at least -1. Reads all values unless `passes` has the
  // result.
  float largest(PassResults& passes, float ignored = -1) const;

 private:
  std::int64_t modified_time_ns() const;

  std::string name_;
  InputFile file_;
  std::int64_t written_ns_;
  NpyArray array_;
};

}  // namespace gossamer
