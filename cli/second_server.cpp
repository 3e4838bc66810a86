// gossamer second-server: the second server of privacy.secure_aggregation = two_servers.
#include "engine/second_server.h"

#include <iostream>

#include "cli/commands.h"
#include "cli/stop_signal.h"
#include "core/error.h"

namespace gossamer {

int second_server_command(const CommandLine& line) {
  const std::filesystem::path folder = line.extra.at("folder");
  if (line.dry_run) throw ConfigError("--dry-run: the second server has no plan to show; leave it out");
  if (line.extra.contains("keygen")) {
    std::cout << "first server and clients: --security.second_server_key " << make_second_key(folder).string()
              << '\n';
    return 0;
  }
  StopSignal stop;
  serve_as_second(line.options, folder, [&] { return stop.requested(); });
  return 0;
}

}  // namespace gossamer
