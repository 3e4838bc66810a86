#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace gossamer {

// A memory-mapped file. The system reads pages on demand and drops them if memory is short, so they count
// only in ulimit -v; writable ones also in ulimit -d. Throws FileError, whose message begins with `name`.
class FileMapping {
 public:
  enum class Access : std::uint8_t { read, private_copy };
  struct Range {
    std::uint64_t offset, size;
  };

  // Maps a whole file for reading.
  explicit FileMapping(const std::string& name);
  FileMapping(const std::string& name, int descriptor, Range range, Access access);
  ~FileMapping();
  FileMapping(const FileMapping&) = delete;
  FileMapping& operator=(const FileMapping&) = delete;

  std::span<std::byte> bytes() const noexcept { return bytes_; }
  std::string_view text() const noexcept {
    return {reinterpret_cast<const char*>(bytes_.data()), bytes_.size()};
  }

 private:
  void map(const std::string& name, int descriptor, Range range, Access access);

  std::span<std::byte> pages_, bytes_;
};

}  // namespace gossamer
