#include "comms/security/curve_keys.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zmq.h>

#include <array>
#include <cerrno>
#include <system_error>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/pasted_text.h"
#include "core/system/secret_file.h"

namespace gossamer {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kLongestFile = 256;  // a key and some blank space
constexpr mode_t kForEverybody = 0644;
constexpr mode_t kForTheOwner = 0600;

using KeyText = std::array<char, kCurveKeyCharacters + 1>;

std::string key_to_string(const KeyText& key) { return {key.data(), kCurveKeyCharacters}; }

[[noreturn]] void throw_write_error(const fs::path& path, int error) {
  throw RunError("cannot write " + path.string() + ": " + std::generic_category().message(error));
}

// Writes a key to a new file; never overwrites one.
void write_key(const fs::path& path, mode_t mode, const std::string& key) {
  Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode));
  if (file.get() < 0) throw_write_error(path, errno);
  const std::string line = key + '\n';
  errno = ENOSPC;  // the error to report for a partial write
  const bool written = ::write(file.get(), line.data(), line.size()) == static_cast<ssize_t>(line.size());
  if (written && ::fsync(file.get()) == 0 && file.close()) return;
  const int error = errno;
  ::unlink(path.c_str());
  throw_write_error(path, error);
}

bool create_pair_if_missing(const fs::path& public_file, const fs::path& secret_file) {
  if (fs::exists(public_file) || fs::exists(secret_file)) return false;
  const CurvePair pair = make_curve_pair();
  write_key(secret_file, kForTheOwner, pair.secret_key);
  try {
    write_key(public_file, kForEverybody, pair.public_key);
  } catch (...) {
    ::unlink(secret_file.c_str());
    throw;
  }
  return true;
}

}  // namespace

CurvePair make_curve_pair() {
  KeyText public_key{};
  KeyText secret_key{};
  if (zmq_curve_keypair(public_key.data(), secret_key.data()) != 0)
    throw TransportError("this build of libzmq has no CURVE, which keys need");
  return {key_to_string(public_key), key_to_string(secret_key)};
}

CurvePair curve_pair_of(const std::string& secret_key) {
  KeyText public_key{};
  if (zmq_curve_public(public_key.data(), secret_key.c_str()) != 0)
    throw TransportError("this build of libzmq has no CURVE, which keys need");
  return {key_to_string(public_key), secret_key};
}

bool is_curve_key(const std::string& text) {
  std::array<std::uint8_t, kCurveKeyCharacters / 5 * 4> bytes{};
  if (text.size() != kCurveKeyCharacters || text.contains('\0')) return false;
  return zmq_z85_decode(bytes.data(), text.c_str()) != nullptr;
}

std::string read_public_key(const fs::path& file) {
  std::string key = pasted_text(read_text(file, kLongestFile));
  key.erase(0, key.find_first_not_of(" \t\r\n"));
  key.erase(key.find_last_not_of(" \t\r\n") + 1);
  if (!is_curve_key(key))
    throw FileError(file.string() +
                    ": not a key; expected one line of 40 characters, as gossamer keygen writes");
  return key;
}

std::string read_secret_key(const fs::path& file) {
  check_secret_file(file);
  return read_public_key(file);
}

fs::path public_key_file(const fs::path& clients, ClientId client) {
  return clients / (std::to_string(client) + ".pub");
}

CurvePair KeyFolder::make_client_secret(ClientId client) const {
  const fs::path file = client_secret(client);
  if (!fs::exists(file)) write_key(file, kForTheOwner, make_curve_pair().secret_key);
  return curve_pair_of(read_secret_key(file));
}

std::int64_t KeyFolder::fill(std::int64_t clients) const {
  make_folder(path_);
  make_folder(this->clients());
  const fs::path secret = server_secret().parent_path();
  if (::mkdir(secret.c_str(), 0700) != 0 && errno != EEXIST) throw_write_error(secret, errno);
  std::int64_t made = create_pair_if_missing(server_public(), server_secret()) ? 1 : 0;
  for (ClientId client = 0; client < clients; ++client) {
    if (create_pair_if_missing(public_key_file(this->clients(), client), client_secret(client))) ++made;
  }
  return made;
}

}  // namespace gossamer
