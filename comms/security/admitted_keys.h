#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "comms/frame.h"

namespace gossamer {

// The public keys that a CURVE server admits: the files K.pub of a folder, where K is the client's number,
// and the server's own key, which other server processes of the run share. Follows the folder. One thread.
class AdmittedKeys {
 public:
  using Clock = std::chrono::steady_clock;

  // Ids from `first_server` on are those of other server processes. Throws FileError if the folder or a key
  // in it cannot be read, and ConfigError if a file's name is no client's number or two have the same key.
  AdmittedKeys(std::filesystem::path folder, std::string server_key, ClientId first_server);

  // Looks at the folder if it has not done so for a second; returns whether the keys have changed. A file
  // that cannot be read then admits nobody, and without the folder the keys stay as they were.
  bool refresh(Clock::time_point now);
  // Looks for new files first if the key is unknown.
  bool admits(const std::string& public_key);
  bool has(const std::string& public_key) const { return owners_.contains(public_key); }

  // Whose key it is; nothing for an unknown one and the server's.
  std::optional<ClientId> client_of(const std::string& public_key) const;

  // Why the holder of this key may not send this frame, if anything speaks against it. A hello that asks for
  // a number is given the key's.
  std::optional<std::string> objection(FrameHeader& header, const std::string& public_key) const;

  const std::filesystem::path& folder() const noexcept { return folder_; }

 private:
  struct File {
    std::int64_t changed_ns = 0;
    std::uint64_t inode = 0;
    std::string key;  // empty: it cannot be read
    bool operator==(const File&) const = default;
  };

  bool look(bool strict);
  void assign(bool strict);

  std::filesystem::path folder_;
  std::string server_key_;
  ClientId first_server_;
  std::map<ClientId, File> files_;
  std::unordered_map<std::string, ClientId> owners_;
  std::unordered_set<std::string> strangers_;  // names in the folder that were complained about
  std::int64_t folder_changed_ns_ = 0;
  Clock::time_point next_look_{};
  bool is_missing_ = false;
};

}  // namespace gossamer
