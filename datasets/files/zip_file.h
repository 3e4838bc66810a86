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
  std::uint64_t packed = 0;  // compressed size in bytes
  std::uint64_t size = 0;    // uncompressed size in bytes
  std::uint64_t offset = 0;  // position of the member's header in the archive
  std::uint32_t crc = 0;
};

// List the members of an archive, and read one. `file` is for messages. Both throw FileError.
std::vector<ZipMember> list_zip(std::string_view file, std::istream& in);
std::vector<std::uint8_t> read_zip_member(std::string_view file, std::istream& in, const ZipMember& member,
                                          std::uint64_t most_bytes);
// Verifies a member and throws like read_zip_member(), but reads an uncompressed one piece by piece.
void check_zip_member(std::string_view file, std::istream& in, const ZipMember& member);

}  // namespace gossamer
