#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cli/fleet/status_server.h"
#include "server/driver/status_board.h"

namespace gossamer {

// A run's status for people, for programs, and for Prometheus. What clients have said stays text in each.
std::string status_html(const std::string& run, const StatusBoard::Status& status);
std::string status_json(const std::string& run, const StatusBoard::Status& status);
std::string status_metrics(const StatusBoard::Status& status);
// The one under this path: /, /status.json or /metrics.
std::optional<StatusResponse> status_page(std::string_view path, const std::string& run,
                                          const StatusBoard::Status& status);

}  // namespace gossamer
