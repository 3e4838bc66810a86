#include "server/status_board.h"

namespace gossamer {

void StatusBoard::registered(ClientId client, Capabilities capabilities) {
  const std::lock_guard lock(mutex_);
  status_.clients[client].capabilities = capabilities;
}

void StatusBoard::joined(ClientId client) {
  const std::lock_guard lock(mutex_);
  status_.clients[client].is_here = true;
}

void StatusBoard::left(ClientId client, const std::string& reason) {
  const std::lock_guard lock(mutex_);
  Client& one = status_.clients[client];
  one.is_here = false;
  one.last_word = reason;
}

void StatusBoard::asked(ClientId client, Seconds now) {
  const std::lock_guard lock(mutex_);
  status_.clients[client].asked_at = now;
}

void StatusBoard::answered(ClientId client, Answer answer, Seconds now) {
  const std::lock_guard lock(mutex_);
  Client& one = status_.clients[client];
  ++one.updates;
  one.last_round = answer.round;
  one.bytes_up += answer.bytes;
  if (answer.samples > 0 && now > one.asked_at)
    one.samples_per_s = static_cast<double>(answer.samples) / (now - one.asked_at);
}

void StatusBoard::dropped_frame() {
  const std::lock_guard lock(mutex_);
  ++status_.dropped_frames;
}

void StatusBoard::refused(ClientId client, const std::string& reason) {
  const std::lock_guard lock(mutex_);
  Client& one = status_.clients[client];
  ++one.refused;
  one.last_word = reason;
}

void StatusBoard::recorded(const RoundMetrics& metrics) {
  const std::lock_guard lock(mutex_);
  status_.last = metrics;
  status_.bytes_up += metrics.bytes_up;
  status_.bytes_down += metrics.bytes_down;
  if (!metrics.test_accuracy) return;
  status_.measures = measures_of(metrics);
  // So many points at most; a longer run keeps every other one.
  constexpr std::size_t kMost = 1000;
  auto& points = status_.accuracy;
  if (points.size() == kMost) {
    for (std::size_t i = 0; i < kMost / 2; ++i) points[i] = points[2 * i];
    points.resize(kMost / 2);
  }
  points.emplace_back(metrics.round, *metrics.test_accuracy);
}

StatusBoard::Status StatusBoard::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

}  // namespace gossamer
