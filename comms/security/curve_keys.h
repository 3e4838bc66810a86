#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "core/types.h"

namespace gossamer {

// The length of a key of CURVE, which encrypts and authenticates ZeroMQ's connections: 32 bytes as 40
// characters of Z85. See docs/security.md.
inline constexpr std::size_t kCurveKeyCharacters = 40;

struct CurvePair {
  std::string public_key;
  std::string secret_key;
};

CurvePair make_curve_pair();
// Derives the public key from a secret key, which must be valid, and returns the pair.
CurvePair curve_pair_of(const std::string& secret_key);
// Returns whether the text has the form of a key, public or secret.
bool is_curve_key(const std::string& text);

// Reads a file with one key and a newline. Throws FileError, which omits the possibly secret content.
std::string read_public_key(const std::filesystem::path& file);
// Like read_public_key(), but also refuses a world-readable file.
std::string read_secret_key(const std::filesystem::path& file);

// Returns the path of a client's public key in the folder `clients`.
std::filesystem::path public_key_file(const std::filesystem::path& clients, ClientId client);

// A folder of key files: server.pub and clients/K.pub for everybody to read, secret/server.key and
// secret/K.key with mode 0600.
class KeyFolder {
 public:
  explicit KeyFolder(std::filesystem::path path) : path_(std::move(path)) {}

  std::filesystem::path server_public() const { return path_ / "server.pub"; }
  std::filesystem::path server_secret() const { return path_ / "secret" / "server.key"; }
  std::filesystem::path clients() const { return path_ / "clients"; }
  std::filesystem::path client_secret(ClientId client) const {
    return path_ / "secret" / (std::to_string(client) + ".key");
  }

  // Creates the client's secret key if it is missing, but no public file. Throws RunError and FileError.
  CurvePair make_client_secret(ClientId client) const;
  // Creates the missing key pairs of the server and of clients 0 to `clients` - 1, and returns how many.
  // Skips a pair if either of its files exists. Throws RunError with path and reason.
  std::int64_t fill(std::int64_t clients) const;

 private:
  std::filesystem::path path_;
};

}  // namespace gossamer
