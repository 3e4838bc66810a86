#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "core/types.h"

namespace gossamer {

// Keys of CURVE, which encrypts ZeroMQ's connections and tells who is at the other end: 32 bytes as 40
// characters of Z85. docs/security.md.
inline constexpr std::size_t kCurveKeyCharacters = 40;

struct CurvePair {
  std::string public_key;
  std::string secret_key;
};

CurvePair make_curve_pair();
// Requires a valid key.
CurvePair curve_pair_of(const std::string& secret_key);
// Whether the text has the form of a key, public or secret.
bool is_curve_key(const std::string& text);

// A key file has one key and a line end. Throws FileError: without the content, which may be secret.
std::string read_public_key(const std::filesystem::path& file);
// The same, and refuses a file that everybody on the machine may read.
std::string read_secret_key(const std::filesystem::path& file);

// For a folder with the public keys of clients.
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

  // Makes this secret if it is missing, but no public file. Throws RunError and FileError.
  CurvePair make_client_secret(ClientId client) const;
  // Makes the pairs that are missing for the server and clients 0 to `clients` - 1; returns their number. A
  // pair of which one file is there is left alone. Throws RunError with path and reason.
  std::int64_t fill(std::int64_t clients) const;

 private:
  std::filesystem::path path_;
};

}  // namespace gossamer
