#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <unordered_map>
#include <utility>

#include "datasets/pictures/formats/raster.h"

namespace gossamer {

// The bytes that are left for the caches of one data set.
using CacheBudget = std::atomic<std::int64_t>;

// A cache of decoded pictures by index. It never evicts: an epoch uses each picture once, so a new one is
// worth no more than an old one. Thread-safe.
class PictureCache {
 public:
  explicit PictureCache(std::shared_ptr<CacheBudget> budget) : budget_(std::move(budget)) {}

  std::shared_ptr<const Raster> find(std::int64_t index) const {
    const std::scoped_lock lock(mutex_);
    const auto found = rasters_.find(index);
    return found == rasters_.end() ? nullptr : found->second;
  }
  void keep(std::int64_t index, const std::shared_ptr<const Raster>& raster) {
    const std::scoped_lock lock(mutex_);
    rasters_.try_emplace(index, raster);
  }
  void keep_if_room(std::int64_t index, const std::shared_ptr<const Raster>& raster) {
    constexpr std::int64_t kOverhead = 200;
    if (*budget_ > 0 && (*budget_ -= static_cast<std::int64_t>(raster->bytes.capacity()) + kOverhead) >= 0)
      keep(index, raster);
  }

 private:
  std::shared_ptr<CacheBudget> budget_;
  mutable std::mutex mutex_;
  std::unordered_map<std::int64_t, std::shared_ptr<const Raster>> rasters_;
};

}  // namespace gossamer
