#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cli/fleet/status_server.h"
#include "server/driver/status_board.h"

namespace gossamer {

// These format a run's status as HTML, as JSON and for Prometheus. Each escapes text that comes from clients.
std::string status_html(const std::string& run, const StatusBoard::Status& status);
std::string status_json(const std::string& run, const StatusBoard::Status& status);
std::string status_for_prometheus(const StatusBoard::Status& status);
// Returns the response for the path /, /status.json or /metrics, and nothing for any other.
std::optional<StatusResponse> status_page(std::string_view path, const std::string& run,
                                          const StatusBoard::Status& status);

}  // namespace gossamer
