#include "server/driver/status_board.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace gossamer {
namespace {

// Appends a point to a curve. A long curve is thinned to evenly spaced points.
void append_curve_point(std::vector<std::pair<Round, double>>& points, Round round,
                        std::optional<double> value) {
  if (!value || !std::isfinite(*value)) return;
  constexpr Round kMost = 1000;
  if (std::ssize(points) == kMost) {
    const auto spacing =
        static_cast<Round>(std::bit_ceil(static_cast<std::uint64_t>(round / (kMost * 9 / 10) + 1)));
    const auto are_close = [&](const auto& a, const auto& b) {
      return a.first / spacing == b.first / spacing;
    };
    points.erase(std::ranges::unique(points, are_close).begin(), points.end());
  }
  points.emplace_back(round, *value);
}

void mark_slow_clients(std::map<ClientId, StatusBoard::Client>& clients) {
  std::vector<Seconds> lengths;
  for (const auto& [id, client] : clients) {
    if (client.last_work_s > 0) lengths.push_back(client.last_work_s);
  }
  if (lengths.empty()) return;
  const auto median = lengths.begin() + (std::ssize(lengths) - 1) / 2;
  std::ranges::nth_element(lengths, median);
  for (auto& [id, client] : clients) {
    if (client.state == StatusBoard::State::fine && client.last_work_s >= 2 * *median)
      client.state = StatusBoard::State::slow;
  }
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
  status_.clients[client].asked_at = now + (absence_ ? absence_(client, now) : 0);
  origin_ = std::chrono::steady_clock::now() -
            std::chrono::round<std::chrono::steady_clock::duration>(std::chrono::duration<double>(now));
}

void StatusBoard::answered(ClientId client, Answer answer, Seconds now) {
  const std::lock_guard lock(mutex_);
  Client& one = status_.clients[client];
  ++one.updates;
  one.last_round = answer.round;
  one.bytes_up += answer.bytes;
  one.state = State::fine;
  one.last_work_s = now - one.asked_at;
  if (answer.samples > 0 && now > one.asked_at)
    one.samples_per_s = static_cast<double>(answer.samples) / (now - one.asked_at);
}

void StatusBoard::dropped(ClientId client) {
  const std::lock_guard lock(mutex_);
  Client& one = status_.clients[client];
  ++one.dropouts;
  one.state = State::dropped;
}

void StatusBoard::called_off(ClientId client, Seconds now) {
  const std::lock_guard lock(mutex_);
  Client& one = status_.clients[client];
  ++one.late;
  // If the work was not due to begin yet, the device is away, not slow.
  if (now >= one.asked_at) one.state = State::slow;
}

void StatusBoard::name_straggler(std::string name) {
  const std::lock_guard lock(mutex_);
  status_.straggler = std::move(name);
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
  append_curve_point(status_.accuracy, metrics.round, metrics.test_accuracy);
  append_curve_point(status_.test_loss, metrics.round, metrics.test_loss);
  append_curve_point(status_.train_loss, metrics.round, metrics.train_loss);
  append_curve_point(status_.followed, metrics.round,
                     status_.metric.stand_in(metrics.measures, !metrics.sites.empty()) != nullptr
                         ? metrics.measures.mean_site_auc
                         : status_.metric.value_in(metrics));
}

void StatusBoard::spent(double epsilon) {
  const std::lock_guard lock(mutex_);
  status_.epsilon = epsilon;
}

StatusBoard::Status StatusBoard::status() const {
  const std::lock_guard lock(mutex_);
  Status status = status_;
  mark_slow_clients(status.clients);
  if (!absence_ || !origin_) return status;
  const Seconds now = std::chrono::duration<double>(std::chrono::steady_clock::now() - *origin_).count();
  for (auto& [id, client] : status.clients) {
    if (absence_(id, now) > 0) client.state = State::away;
  }
  return status;
}

}  // namespace gossamer
