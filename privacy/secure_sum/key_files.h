// Files with one key, as 64 hexadecimal digits and a line end.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "privacy/secure_sum/crypto.h"

namespace gossamer::secure_sum {

std::string hex_of(const PublicKey& key);
// Blanks around the digits are skipped.
std::optional<PublicKey> key_of_hex(std::string_view text);

// Throws FileError.
PublicKey read_public_file(const std::filesystem::path& file);
// Throws FileError, without the content, if the file is invalid or everybody on the machine may read it.
Key read_secret_file(const std::filesystem::path& file);
// Writes a random key with mode 0600, durably, and returns it. Throws RunError, also if the file exists.
Key make_secret_file(const std::filesystem::path& file);

}  // namespace gossamer::secure_sum
