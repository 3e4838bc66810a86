#pragma once

#include <cstdint>
#include <filesystem>
#include <string>

#include "comms/security/curve_keys.h"

namespace gossamer {

inline constexpr std::int64_t kMostKeyedClients = 1'000'000;

struct MadeKeys {
  std::int64_t pairs = 0;
  std::int64_t listed = 0;  // lines added to the roster
};

// Calls KeyFolder::fill(), makes a signing key for each client that the roster lacks, and writes a file that
// keeps new secret keys out of git. Throws RunError, and FileError if the roster or a signing key is invalid.
MadeKeys make_keys(const KeyFolder& folder, std::int64_t clients);
// Makes one site's signing key unless it exists, and returns its roster line. Throws like make_keys().
std::string make_site_key(const KeyFolder& folder, ClientId client);

std::filesystem::path roster_file(const KeyFolder& folder);
std::filesystem::path signing_key_file(const KeyFolder& folder, ClientId client);

}  // namespace gossamer
