// Ed25519 identities. Sites get the roster outside the run, so that a server cannot invent clients.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "core/result.h"
#include "privacy/secure_sum/crypto.h"

namespace gossamer::secure_sum {

using Signature = std::array<unsigned char, 64>;

class SigningKey {
 public:
  // The seed, a random_key(), is all that a site has to store.
  explicit SigningKey(const Key& seed);

  const PublicKey& public_key() const noexcept { return public_; }
  Signature sign(const Digest& statement) const;

 private:
  Wiped<std::array<unsigned char, 64>> secret_;
  PublicKey public_{};
};

class Roster {
 public:
  // Parses one line per client: its id, a blank, and its key as 64 hexadecimal digits. Skips empty lines and
  // those that begin with #. A fault names the line.
  static Result<Roster> parse(std::string_view text);
  std::string text() const;

  // Adds a client. Fails if the key is invalid, or if the client or the key is already listed.
  std::optional<Fault> add(ClientId client, const PublicKey& key);
  bool has(ClientId client) const { return keys_.contains(client); }
  bool lists(ClientId client, const PublicKey& key) const;
  // Returns whether the client has signed the statement; false also if the client is not listed.
  bool is_signed_by(ClientId client, const Digest& statement, const Signature& signature) const;

 private:
  std::map<ClientId, PublicKey> keys_;
  std::set<PublicKey> used_;
};

struct Identity {
  SigningKey key;
  std::shared_ptr<const Roster> roster;
};

}  // namespace gossamer::secure_sum
