#pragma once

#include <algorithm>
#include <chrono>

namespace gossamer {

// Lengthens the heartbeat_interval and heartbeat_timeout of the links among many peers. Their links outnumber
// them, so the heartbeats alone would keep a machine busy that runs hundreds.
void space_heartbeats(auto& settings, int peers) {
  const auto interval = peers * std::chrono::milliseconds(50);
  if (peers <= 20 || interval <= settings.heartbeat_interval) return;
  settings.heartbeat_interval = interval;
  settings.heartbeat_timeout = std::max(settings.heartbeat_timeout, 4 * interval);
}

}  // namespace gossamer
