#include "server/status_board.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace gossamer {
namespace {

// A long run keeps evenly spaced points.
void add_point(std::vector<std::pair<Round, double>>& points, Round round, std::optional<double> value) {
  if (!value || !std::isfinite(*value)) return;
  constexpr Round kMost = 1000;
  if (std::ssize(points) == kMost) {
    const auto spacing =
        static_cast<Round>(std::bit_ceil(static_cast<std::uint64_t>(round / (kMost * 9 / 10) + 1)));
    const auto are_close = [&](const auto& a, const auto& b) {
      return a.first / spacing == b.first / spacing;
    };
    // Clang 14 cannot compile the subrange that std::ranges::unique returns.
    points.erase(std::unique(points.begin(), points.end(), are_close), points.end());
  }
  points.emplace_back(round, *value);
}

}  // namespace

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
  if (metrics.seconds) status_.seconds.add(*metrics.seconds);
  if (metrics.test_accuracy || metrics.test_loss) status_.measures = measures_of(metrics);
  add_point(status_.accuracy, metrics.round, metrics.test_accuracy);
  add_point(status_.test_loss, metrics.round, metrics.test_loss);
  add_point(status_.train_loss, metrics.round, metrics.train_loss);
}

void StatusBoard::spent(double epsilon) {
  const std::lock_guard lock(mutex_);
  status_.epsilon = epsilon;
}

StatusBoard::Status StatusBoard::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

}  // namespace gossamer
