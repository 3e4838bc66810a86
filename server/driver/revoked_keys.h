#pragma once

#include <filesystem>
#include <string>

#include "core/options.h"
#include "core/types.h"

// A server does not wait for a client whose key the operator has revoked.
namespace gossamer {

// Returns the name to which `gossamer revoke` renames a client's public key file.
inline std::filesystem::path revoked_key_file(const std::filesystem::path& clients, ClientId client) {
  return clients / (std::to_string(client) + ".revoked");
}

// Returns whether the client's key is revoked. If `was_admitted`, a missing key file counts as revoked too.
inline bool is_revoked(const Options& options, ClientId client, bool was_admitted) {
  if (options.schema().find("security.clients") == nullptr || options.text("security.clients").empty())
    return false;
  std::filesystem::path file = revoked_key_file(options.text("security.clients"), client);
  std::error_code ignored;
  return std::filesystem::exists(was_admitted ? file.parent_path() : file, ignored) &&
         !std::filesystem::exists(file.replace_extension(".pub"), ignored);
}

}  // namespace gossamer
