#include "client/trainers/gradients/gradient_downloads.h"

#include <ATen/ops/cat.h>

#include <algorithm>
#include <thread>
#include <utility>

namespace gossamer {

void GradientDownloads::add(Entry entry, const at::Tensor& values) {
  constexpr std::size_t kLeastBucketFloats = std::size_t{1} << 20U;  // shorter copies are mostly latency
  if (values.defined()) {
    entry.size = static_cast<std::size_t>(values.numel());
    values_.push_back(values.detach().reshape(-1));
  }
  entries_.push_back(entry);
  floats_ += entry.size;
  if (floats_ >= kLeastBucketFloats) start_bucket();
}

void GradientDownloads::start_bucket() {
  Bucket& bucket = started_.emplace_back(std::exchange(entries_, {}));
  if (std::exchange(floats_, 0) > 0) bucket.download.emplace(at::cat(values_), stream_);
  values_.clear();
}

void GradientDownloads::give_arrived() {
  for (; !started_.empty(); started_.pop_front()) {
    const auto& [entries, download] = started_.front();
    if (download && !download->has_ended()) return;
    std::span<const float> rest = download ? download->floats() : std::span<const float>();
    for (const auto& [tensor, has_factors, size] : entries) {
      if (has_factors) {
        std::ranges::copy(rest.first(size), flow_.factors(*tensor).begin());
        flow_.leave();
      } else {
        size == 0 ? flow_.skip(*tensor) : flow_.copy_in(*tensor, rest.first(size));
      }
      rest = rest.subspan(size);
    }
  }
}

void GradientDownloads::give_all() {
  start_bucket();
  for (give_arrived(); !started_.empty(); give_arrived()) {
    flow_.poll();
    std::this_thread::yield();
  }
}

}  // namespace gossamer
