#pragma once

#include <filesystem>
#include <string>

#include "core/options.h"
#include "core/types.h"

// A server does not wait for a client whose key its operator has taken away.
namespace gossamer {

// `gossamer revoke` gives K.pub this name.
inline std::filesystem::path revoked_key_file(const std::filesystem::path& clients, ClientId client) {
  return clients / (std::to_string(client) + ".revoked");
}

// `was_admitted`: if so, a missing key counts too; otherwise it may still come.
inline bool is_revoked(const Options& options, ClientId client, bool was_admitted) {
  if (options.schema().find("security.clients") == nullptr || options.text("security.clients").empty())
    return false;
  std::filesystem::path file = revoked_key_file(options.text("security.clients"), client);
  std::error_code ignored;
  return std::filesystem::exists(was_admitted ? file.parent_path() : file, ignored) &&
         !std::filesystem::exists(file.replace_extension(".pub"), ignored);
}

}  // namespace gossamer
