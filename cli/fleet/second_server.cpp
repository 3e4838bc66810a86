// gossamer second-server: the second server of privacy.secure_aggregation = two_servers.
#include "engine/fleet/second_server.h"

#include <iostream>

#include "cli/commands.h"
#include "cli/stop_signal.h"

namespace gossamer {

int second_server_command(const CommandLine& line) {
  const std::filesystem::path folder = line.extra.at("folder");
  if (line.dry_run) {
    std::cout << "# would listen on " << line.options.text("server.listen") << ", with its key and state in "
              << folder.string() << '\n';
    return 0;
  }
  if (line.extra.contains("keygen")) {
    std::cout << "first server and clients: --security.second_server_key "
              << make_second_server_key(folder).string() << '\n';
    return 0;
  }
  StopSignal stop;
  serve_as_second_server(line.options, folder, [&] { return stop.requested(); });
  return 0;
}

}  // namespace gossamer
