#pragma once

#include <cstdint>
#include <istream>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// A file inside a ZIP archive.
struct ZipMember {
  std::string name;
  bool is_deflated = false;
  std::uint64_t packed = 0;  // bytes in the archive
  std::uint64_t size = 0;    // bytes that come out
  std::uint64_t offset = 0;  // of its header
  std::uint32_t crc = 0;
};

// The members that the archive's directory lists. `file` is for messages, here and below. Both throw
// FileError.
std::vector<ZipMember> list_zip(std::string_view file, std::istream& in);
std::vector<std::uint8_t> read_zip_member(std::string_view file, std::istream& in, const ZipMember& member,
                                          std::uint64_t most_bytes);
// Throws as read_zip_member() does, but holds only a piece at a time of a member that is not deflated.
void check_zip_member(std::string_view file, std::istream& in, const ZipMember& member);

}  // namespace gossamer
