#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <unordered_map>
#include <utility>

#include "comms/frame.h"

namespace gossamer {

// Recognises peers that send far more than the protocol asks for.
class FloodGuard {
 public:
  using Clock = std::chrono::steady_clock;

  static constexpr const char* kReason = "it sends far more than it is asked for";
  // Unrequested answers that are tolerated, such as those to an earlier server process.
  static constexpr std::int64_t kSpareAnswers = 4;
  // The size and rate of each connection's token bucket. The size allows for a client that started before its
  // server, and has filled two queues with hellos.
  static constexpr double kBurstFrames = 4096, kFramesPerSecond = 10;
  // A frame costs one more token per this many bytes, but never more than a quarter of the burst.
  static constexpr double kBytesPerFrame = 256;

  // Allows the client `answers` more updates or ready frames.
  void ask(ClientId client, std::int64_t answers) { unasked_[client] -= answers; }
  // Returns whether the client may send one more update or ready. The count survives reconnections.
  bool admits_answer(ClientId client);
  // Returns whether the connection may send one more frame other than an admitted client's answer.
  bool admits_other(Rank rank, std::uint64_t bytes, Clock::time_point now);
  // Returns whether a frame is of a later round than all earlier ones of its type and client.
  bool is_of_new_round(const FrameHeader& header);
  void forget(Rank rank) { buckets_.erase(rank); }

 private:
  struct Bucket {
    double frames;
    Clock::time_point filled;
  };

  std::unordered_map<ClientId, std::int64_t> unasked_;
  std::unordered_map<Rank, Bucket> buckets_;
  std::map<std::pair<ClientId, FrameType>, Round> rounds_;
};

}  // namespace gossamer
