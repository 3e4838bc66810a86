#include "privacy/secure_sum/roster.h"

#include <sodium.h>

#include <algorithm>
#include <charconv>

#include "privacy/secure_sum/key_files.h"

namespace gossamer::secure_sum {
namespace {

std::optional<Fault> add_roster_line(Roster& roster, std::string_view line) {
  ClientId client = 0;
  const auto [end, error] = std::from_chars(line.data(), line.data() + line.size(), client);
  line.remove_prefix(end - line.data());
  const std::optional<PublicKey> key = key_of_hex(line);
  if (error != std::errc() || line.find_first_of(" \t") != 0 || !key)
    return malformed("expected a client's id, a blank and 64 hexadecimal digits");
  return roster.add(client, *key);
}

}  // namespace

SigningKey::SigningKey(const Key& seed) {
  start_crypto();
  crypto_sign_seed_keypair(public_.data(), secret_.value.data(), seed.value.data());
}

Signature SigningKey::sign(const Digest& statement) const {
  Signature signature;
  crypto_sign_detached(signature.data(), nullptr, statement.data(), statement.size(), secret_.value.data());
  return signature;
}

Result<Roster> Roster::parse(std::string_view text) {
  Roster roster;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    line.remove_prefix(std::min(line.find_first_not_of(" \t\r"), line.size()));
    if (line.empty() || line[0] == '#') continue;
    if (const auto fault = add_roster_line(roster, line))
      return malformed("line " + std::to_string(number) + ": " + fault->reason);
  }
  return roster;
}

std::string Roster::text() const {
  std::string lines;
  for (const auto& [client, key] : keys_) lines += std::to_string(client) + ' ' + hex_of(key) + '\n';
  return lines;
}

std::optional<Fault> Roster::add(ClientId client, const PublicKey& key) {
  start_crypto();
  const std::string name = "client " + std::to_string(client);
  if (client < 0) return malformed(name + ": expected an id from 0");
  if (keys_.contains(client)) return malformed(name + " is listed twice");
  if (crypto_core_ed25519_is_valid_point(key.data()) != 1) return malformed(name + " has an invalid key");
  if (!used_.insert(key).second) return malformed(name + " has the key of another client");
  keys_.emplace(client, key);
  return std::nullopt;
}

bool Roster::lists(ClientId client, const PublicKey& key) const {
  const auto found = keys_.find(client);
  return found != keys_.end() && found->second == key;
}

bool Roster::is_signed_by(ClientId client, const Digest& statement, const Signature& signature) const {
  const auto found = keys_.find(client);
  return found != keys_.end() && crypto_sign_verify_detached(signature.data(), statement.data(),
                                                             statement.size(), found->second.data()) == 0;
}

}  // namespace gossamer::secure_sum
