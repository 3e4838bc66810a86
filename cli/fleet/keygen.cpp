// gossamer keygen: key pairs for a server and its clients, signing keys and their roster.
#include <iostream>

#include "cli/commands.h"
#include "cli/flags.h"
#include "core/error.h"
#include "engine/fleet/key_folder.h"

namespace gossamer {
namespace {

int make_key_of_site(const CommandLine& line, const KeyFolder& folder) {
  const ClientId client = integer_of_flag(line, "site", 0, kMostKeyedClients - 1);
  if (line.extra.contains("clients"))
    throw ConfigError("--site makes one client's signing key; leave --clients out");
  const std::string entry = make_site_key(folder, client);
  std::cout << "# --security.signing_key " << signing_key_file(folder, client).string()
            << " stays here; the next line goes into every site's roster\n"
            << entry;
  return 0;
}

}  // namespace

int keygen_command(const CommandLine& line) {
  const std::string& path = line.positional.at(0);
  const KeyFolder folder(path);
  if (line.extra.contains("site")) return make_key_of_site(line, folder);
  const std::int64_t clients = line.extra.contains("clients")
                                   ? integer_of_flag(line, "clients", 1, kMostKeyedClients)
                                   : line.options.integer("data.clients");
  const auto [made, listed] = make_keys(folder, clients);
  if (made + listed == 0)
    throw ConfigError(path + ": has keys for the server and " + std::to_string(clients) +
                      " clients already; nothing was changed. Expected a new folder or more --clients");
  std::cout << "made " << made << " key pairs in " << path;
  if (made <= clients) std::cout << "; " << clients + 1 - made << " were there already";
  const std::filesystem::path secrets = folder.server_secret().parent_path();
  std::cout << "\nserver:   --security.key_file " << folder.server_secret().string() << " --security.clients "
            << folder.clients().string() << "\nclient K: --security.key_file " << (secrets / "K.key").string()
            << " --security.server_key " << folder.server_public().string() << "\nadded " << listed
            << " signing keys to the roster, for privacy.secure_aggregation\nall:      --security.roster "
            << roster_file(folder).string() << "\nclient K: --security.signing_key "
            << (secrets / "K.sign").string() << '\n';
  return 0;
}

}  // namespace gossamer
