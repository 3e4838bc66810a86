#include "engine/fleet/key_folder.h"

#include "client/sums/site_sums.h"
#include "core/error.h"
#include "core/files.h"
#include "core/settings/pasted_text.h"
#include "privacy/secure_sum/key_files.h"

namespace gossamer {
namespace {

std::filesystem::path secrets_folder(const KeyFolder& folder) { return folder.server_secret().parent_path(); }

void keep_out_of_git(const KeyFolder& folder) {
  const std::filesystem::path ignore = secrets_folder(folder) / ".gitignore";
  if (!std::filesystem::exists(ignore)) write_atomically(ignore, "*\n");
}

// Returns a client's public signing key, and makes the secret key if it is missing.
secure_sum::PublicKey public_signing_key(const KeyFolder& folder, ClientId client) {
  const std::filesystem::path file = signing_key_file(folder, client);
  return secure_sum::SigningKey(std::filesystem::exists(file) ? secure_sum::read_secret_file(file)
                                                              : secure_sum::make_secret_file(file))
      .public_key();
}

std::string roster_line(const KeyFolder& folder, ClientId client) {
  return std::to_string(client) + ' ' + secure_sum::hex_of(public_signing_key(folder, client)) + '\n';
}

// Adds the missing clients to the roster, and returns how many. Old lines stay: sites may hold their secrets.
std::int64_t fill_roster(const KeyFolder& folder, std::int64_t clients) {
  const std::filesystem::path file = roster_file(folder);
  std::string text = std::filesystem::exists(file) ? pasted_text(read_text(file)) : std::string();
  const auto roster = secure_sum::Roster::parse(text);
  if (!roster) throw FileError(file.string() + ": " + roster.fault().reason);
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  std::int64_t listed = 0;
  for (ClientId client = 0; client < clients; ++client) {
    if (roster.value().has(client)) continue;
    text += roster_line(folder, client);
    ++listed;
  }
  if (listed > 0) write_atomically(file, text);
  return listed;
}

}  // namespace

MadeKeys make_keys(const KeyFolder& folder, std::int64_t clients) {
  const MadeKeys made{folder.fill(clients), fill_roster(folder, clients)};
  if (made.pairs + made.listed > 0) keep_out_of_git(folder);
  return made;
}

std::string make_site_key(const KeyFolder& folder, ClientId client) {
  make_folder(secrets_folder(folder));
  keep_out_of_git(folder);
  return roster_line(folder, client);
}

std::filesystem::path roster_file(const KeyFolder& folder) {
  return folder.server_public().replace_filename("roster.txt");
}

std::filesystem::path signing_key_file(const KeyFolder& folder, ClientId client) {
  return signing_key_in(secrets_folder(folder), client);
}

}  // namespace gossamer
