// Files with one key, as 64 hexadecimal digits and a line end.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "privacy/secure_sum/crypto.h"

namespace gossamer::secure_sum {

std::string hex_of(const PublicKey& key);
// Parses a key from hexadecimal digits, ignoring blanks around them.
std::optional<PublicKey> key_of_hex(std::string_view text);

// Reads a public key. Throws FileError.
PublicKey read_public_file(const std::filesystem::path& file);
// Reads a secret key. Throws FileError, without the content, if the file is invalid or world-readable.
Key read_secret_file(const std::filesystem::path& file);
// Writes a random key with mode 0600, durably, and returns it. Throws RunError, also if the file exists.
Key make_secret_file(const std::filesystem::path& file);

}  // namespace gossamer::secure_sum
