#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "client/datasets/npy.h"
#include "client/datasets/on_demand/pass_results.h"
#include "core/files.h"

namespace gossamer {

// An array that stays in its file. It is read and not mapped, since a mapped file that shrinks causes a
// signal. Thread-safe. All members throw FileError.
class StoredArray {
 public:
  // A .npy file, or with a type one of bare values, which begin at `offset`. Requires so many bytes.
  explicit StoredArray(const std::filesystem::path& path, std::optional<NpyType> type = std::nullopt,
                       std::size_t offset = 0);
  // Null unless it is an uncompressed .npy file in which each example lies in one piece.
  static std::shared_ptr<const StoredArray> open(const std::filesystem::path& path);

  const std::string& name() const { return name_; }
  const NpyArray& array() const { return array_; }
  std::uint64_t bytes() const { return file_.size(); }

  // From value number `first` on. `pixels`: bytes are divided by 255. `gaps`: NaN is allowed.
  struct Reading {
    bool pixels = false, gaps = false;
  };
  void read(std::int64_t first, std::span<float> values, Reading reading) const;
  // Call it after reading.
  void check_unchanged() const;
  // One pass over all values, unless it is known. -1 if none is larger.
  float largest(PassResults& passes, float ignored = -1) const;

 private:
  std::int64_t written_ns() const;

  std::string name_;
  InputFile file_;
  std::int64_t written_ns_;
  NpyArray array_;
};

}  // namespace gossamer
