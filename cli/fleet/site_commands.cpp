// gossamer check, enrol, admit, revoke and audit, which engine/site/commands.h implements.
#include <iostream>

#include "cli/commands.h"
#include "cli/fleet/site_setup.h"
#include "engine/site/commands.h"

namespace gossamer {

int site_command(const CommandLine& line) {
  if (line.dry_run) throw ConfigError("--dry-run: gossamer " + line.command + " has none; leave it out");
  const auto try_site = [&](const Options& given, const RunDescription& run) {
    CommandLine client = line;
    client.command = "client";
    client.options = given;
    check_own_settings(given);
    const std::unique_ptr<Federation> site = set_up_site(client, run);
    return TrialSiteSetup{site->options, data_of_site(*site, given, run)};
  };
  const auto print = [](const std::string& text) { std::cout << text << '\n' << std::flush; };
  run_site_command(line.command, {line.positional, line.options, print}, try_site);
  return 0;
}

}  // namespace gossamer
