#include "engine/key_folder.h"

#include "core/files.h"

namespace gossamer {

std::int64_t make_keys(const KeyFolder& folder, std::int64_t clients) {
  const std::int64_t made = folder.fill(clients);
  const std::filesystem::path ignore = folder.server_secret().parent_path() / ".gitignore";
  if (made > 0 && !std::filesystem::exists(ignore)) write_atomically(ignore, "*\n");
  return made;
}

}  // namespace gossamer
