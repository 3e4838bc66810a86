// gossamer keygen: key pairs for a server and its clients.
#include <charconv>
#include <iostream>

#include "cli/commands.h"
#include "core/error.h"
#include "engine/key_folder.h"

namespace gossamer {
namespace {

std::int64_t clients_of(const CommandLine& line) {
  const auto given = line.extra.find("clients");
  if (given == line.extra.end()) return line.options.integer("data.clients");
  const std::string& text = given->second;
  std::int64_t clients = 0;
  const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), clients);
  if (fault != std::errc() || end != text.data() + text.size() || clients < 1 || clients > kMostKeyedClients)
    throw ConfigError("--clients = " + text + ": expected a whole number from 1 to " +
                      std::to_string(kMostKeyedClients));
  return clients;
}

}  // namespace

int keygen_command(const CommandLine& line) {
  const std::string& path = line.positional.at(0);
  const KeyFolder folder(path);
  const std::int64_t clients = clients_of(line);
  const std::int64_t made = make_keys(folder, clients);
  if (made == 0)
    throw ConfigError(path + ": has keys for the server and " + std::to_string(clients) +
                      " clients already; nothing was changed. Expected a new folder or more --clients");
  std::cout << "made " << made << " key pairs in " << path;
  if (made <= clients) std::cout << "; " << clients + 1 - made << " were there already";
  std::cout << "\nserver:   --security.key_file " << folder.server_secret().string() << " --security.clients "
            << folder.clients().string() << "\nclient K: --security.key_file "
            << (folder.server_secret().parent_path() / "K.key").string() << " --security.server_key "
            << folder.server_public().string() << '\n';
  return 0;
}

}  // namespace gossamer
