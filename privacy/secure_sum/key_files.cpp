#include "privacy/secure_sum/key_files.h"

#include <fcntl.h>
#include <sodium.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>

#include "core/error.h"
#include "core/files.h"
#include "core/settings/pasted_text.h"
#include "core/system/secret_file.h"

namespace gossamer::secure_sum {
namespace {

constexpr std::size_t kHexDigits = 2 * sizeof(PublicKey);
constexpr std::size_t kLongestKeyFile = 256;

}  // namespace

std::string hex_of(const PublicKey& key) {
  std::array<char, kHexDigits + 1> digits{};
  return sodium_bin2hex(digits.data(), digits.size(), key.data(), key.size());
}

std::optional<PublicKey> key_of_hex(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  text = text.substr(0, text.find_last_not_of(kBlanks) + 1);
  if (!text.empty()) text.remove_prefix(text.find_first_not_of(kBlanks));
  PublicKey key{};
  if (text.size() != kHexDigits ||
      sodium_hex2bin(key.data(), key.size(), text.data(), text.size(), nullptr, nullptr, nullptr) != 0)
    return std::nullopt;
  return key;
}

PublicKey read_public_file(const std::filesystem::path& file) {
  const std::optional<PublicKey> key = key_of_hex(pasted_text(read_text(file, kLongestKeyFile)));
  if (!key) throw FileError(file.string() + ": not a key; expected one line of 64 hexadecimal digits");
  return *key;
}

Key read_secret_file(const std::filesystem::path& file) {
  check_secret_file(file);
  return Key{read_public_file(file)};
}

Key make_secret_file(const std::filesystem::path& file) {
  start_crypto();
  const Key key = random_key();
  const auto failure = [&] {
    return RunError("cannot write " + file.string() + ": " + std::generic_category().message(errno));
  };
  Descriptor out(::open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (out.get() < 0) throw failure();
  std::string line = hex_of(key.value) + '\n';
  errno = ENOSPC;  // the error to report for a partial write
  const bool written = ::write(out.get(), line.data(), line.size()) == static_cast<ssize_t>(line.size());
  wipe(line.data(), line.size());
  if (written && ::fsync(out.get()) == 0 && out.close() &&
      sync_folder(std::filesystem::absolute(file).parent_path()))
    return key;
  const int error = errno;
  ::unlink(file.c_str());
  errno = error;
  throw failure();
}

}  // namespace gossamer::secure_sum
