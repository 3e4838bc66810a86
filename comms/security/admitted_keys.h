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

// The public keys that a CURVE server admits: the files K.pub of a folder, where K is the client's id, and
// the server's own key, which the run's other server processes share. Watches the folder. One thread.
class AdmittedKeys {
 public:
  using Clock = std::chrono::steady_clock;

  // Ids from `first_server` on belong to other server processes. Throws FileError if the folder or a key in
  // it cannot be read, and ConfigError if a file's name is not a client id or two files have the same key.
  AdmittedKeys(std::filesystem::path folder, std::string server_key, ClientId first_server);

  // Rescans the folder, at most once per second, and returns whether the keys have changed. An unreadable
  // file admits nobody; if the folder is missing, the keys stay as they were.
  bool refresh(Clock::time_point now);
  // Returns whether the key is admitted. Looks for new files first if it is unknown.
  bool admits(const std::string& public_key);
  bool has(const std::string& public_key) const { return owners_.contains(public_key); }

  // Returns the client that owns the key; nothing for an unknown key or the server's.
  std::optional<ClientId> client_of(const std::string& public_key) const;

  // Returns why the holder of this key may not send this frame, if it may not. Writes the key's client id
  // into a hello that asks for an id.
  std::optional<std::string> objection(FrameHeader& header, const std::string& public_key) const;

  const std::filesystem::path& folder() const noexcept { return folder_; }

 private:
  struct File {
    std::int64_t changed_ns = 0;
    std::uint64_t inode = 0;
    std::string key;  // empty if the file cannot be read
    bool operator==(const File&) const = default;
  };

  bool rescan(bool strict);
  void assign_keys_to_clients(bool strict);

  std::filesystem::path folder_;
  std::string server_key_;
  ClientId first_server_;
  std::map<ClientId, File> files_;
  std::unordered_map<std::string, ClientId> owners_;
  std::unordered_set<std::string> warned_names_;  // invalid file names that were already warned about
  std::int64_t folder_changed_ns_ = 0;
  Clock::time_point next_scan_{};
  bool is_missing_ = false;
};

}  // namespace gossamer
