#include "comms/security/flood_guard.h"

#include <algorithm>

namespace gossamer {

bool FloodGuard::admits_answer(ClientId client) {
  std::int64_t& unasked = unasked_[client];
  if (unasked >= kSpareAnswers) return false;
  ++unasked;
  return true;
}

bool FloodGuard::admits_other(Rank rank, std::uint64_t bytes, Clock::time_point now) {
  Bucket& bucket = buckets_.try_emplace(rank, Bucket{kBurstFrames, now}).first->second;
  const std::chrono::duration<double> passed = now - bucket.filled;
  bucket = {std::min(kBurstFrames, bucket.frames + passed.count() * kFramesPerSecond), now};
  bucket.frames -= std::min(1 + static_cast<double>(bytes) / kBytesPerFrame, kBurstFrames / 4);
  return bucket.frames >= 0;
}

bool FloodGuard::is_of_new_round(const FrameHeader& header) {
  const auto [last, is_first] = rounds_.try_emplace({header.client, header.type}, header.round);
  if (header.round <= last->second) return is_first;
  last->second = header.round;
  return true;
}

}  // namespace gossamer
