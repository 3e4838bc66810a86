#include "comms/security/admitted_keys.h"

#include <sys/stat.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "comms/security/curve_keys.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/text/parsing.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::seconds kScanInterval{1};
constexpr ClientId kServer = -1;

std::int64_t to_nanoseconds(const timespec& time) {
  return std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

// Parses the client id in a file's name without its extension.
std::optional<ClientId> parse_client_id(const std::string& name) {
  const ClientId client = parse_number<ClientId>(name).value_or(-1);
  if (client < 0 || std::to_string(client) != name) return std::nullopt;  // 03 would duplicate the id 3
  return client;
}

}  // namespace

AdmittedKeys::AdmittedKeys(fs::path folder, std::string server_key, ClientId first_server)
    : folder_(std::move(folder)), server_key_(std::move(server_key)), first_server_(first_server) {
  rescan(true);
}

bool AdmittedKeys::refresh(Clock::time_point now) {
  if (now < next_scan_) return false;
  const bool changed = rescan(false);
  next_scan_ = now + kScanInterval;
  return changed;
}

bool AdmittedKeys::admits(const std::string& public_key) {
  if (has(public_key)) return true;
  struct stat status {};
  if (::stat(folder_.c_str(), &status) != 0 || to_nanoseconds(status.st_mtim) == folder_changed_ns_)
    return false;
  rescan(false);
  return has(public_key);
}

std::optional<ClientId> AdmittedKeys::client_of(const std::string& public_key) const {
  const auto owner = owners_.find(public_key);
  if (owner == owners_.end() || owner->second == kServer) return std::nullopt;
  return owner->second;
}

std::optional<std::string> AdmittedKeys::objection(FrameHeader& header, const std::string& public_key) const {
  const auto owner = owners_.find(public_key);
  if (owner == owners_.end()) return "its key is not admitted any more";
  const bool may_lack_id = header.type == FrameType::hello || header.type == FrameType::site;
  if (!may_lack_id && header.type != FrameType::membership && !is_from_member(header.type))
    return std::nullopt;
  if (owner->second == kServer) {
    if (header.client >= first_server_ && header.client != kUnassignedClient) return std::nullopt;
    return "it has the server's own key, and clients have keys of their own";
  }
  if (may_lack_id && header.client == kUnassignedClient) header.client = owner->second;
  if (header.client == owner->second) return std::nullopt;
  return "its key is that of client " + std::to_string(owner->second) + ", and it says that it is client " +
         std::to_string(header.client);
}

// Reads the folder's changed files, and returns whether any changed. Errors throw if `strict`, or else warn.
bool AdmittedKeys::rescan(bool strict) {
  const auto warn = [&](const std::string& what) {
    if (strict) throw ConfigError("security.clients: " + what);
    log_warning("security.clients: " + what);
  };
  // Take the folder's time before listing it, so that the next scan finds any file added in between.
  struct stat status {};
  std::error_code error;
  fs::directory_iterator entries;
  if (::stat(folder_.c_str(), &status) != 0) {
    error = {errno, std::generic_category()};
  } else {
    entries = fs::directory_iterator(folder_, error);
  }
  if (error) {
    if (strict) throw FileError("cannot read " + folder_.string() + ": " + error.message());
    if (!std::exchange(is_missing_, true))
      log_warning("cannot read " + folder_.string() + ": " + error.message() +
                  "; the keys that were last read stay valid");
    return false;
  }
  is_missing_ = false;
  folder_changed_ns_ = to_nanoseconds(status.st_mtim);
  std::map<ClientId, File> files;
  for (; entries != fs::directory_iterator(); entries.increment(error)) {
    const fs::path& path = entries->path();
    if (path.extension() != ".pub" || ::stat(path.c_str(), &status) != 0) continue;
    const auto client = parse_client_id(path.stem().string());
    if (!client) {
      if (warned_names_.insert(path.string()).second)
        warn(path.string() + " is not named after a client's number, like 3.pub");
      continue;
    }
    File file{to_nanoseconds(status.st_ctim), status.st_ino, {}};
    const auto known = files_.find(*client);
    if (known != files_.end() && known->second.changed_ns == file.changed_ns &&
        known->second.inode == file.inode) {
      file.key = known->second.key;
    } else {
      try {
        file.key = read_public_key(path);
      } catch (const FileError& unreadable) {
        if (strict) throw;
        log_warning(unreadable.what());
      }
    }
    files.emplace(*client, std::move(file));
  }
  if (error) return false;  // a partial listing would lock the other clients out
  if (!strict && files == files_) return false;
  files_ = std::move(files);
  assign_keys_to_clients(strict);
  return true;
}

void AdmittedKeys::assign_keys_to_clients(bool strict) {
  owners_.clear();
  owners_.emplace(server_key_, kServer);
  for (const auto& [client, file] : files_) {
    if (file.key.empty() || file.key == server_key_) continue;  // a peer finds its own key here too
    const auto [owner, is_new] = owners_.emplace(file.key, client);
    if (is_new) continue;
    const std::string what =
        "client " + std::to_string(client) + " has the same key as client " + std::to_string(owner->second);
    if (strict) throw ConfigError("security.clients = " + folder_.string() + ": " + what);
    log_warning(folder_.string() + ": " + what + ", and is not admitted");
  }
}

}  // namespace gossamer
