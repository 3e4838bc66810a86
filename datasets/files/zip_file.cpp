// The format: PKWARE's APPNOTE.TXT, with the 64-bit records that NumPy writes for large arrays.
// libzip 1.7 cannot replace this: it allocates for all entries that a file claims, without a limit.
#include "datasets/files/zip_file.h"

#include <zlib.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <new>
#include <optional>

#include "core/system/input_memory.h"
#include "datasets/files/data_file.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostDirectory = std::uint64_t{1} << 24U;
constexpr std::uint64_t kIn64Bits = 0xFFFFFFFF;  // the true value is in a 64-bit record

std::uint64_t read_zip_integer(std::string_view bytes, std::size_t at, std::size_t size) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < size; ++i)
    value |= std::uint64_t{static_cast<unsigned char>(bytes[at + i])} << (8 * i);
  return value;
}

class Archive {
 public:
  Archive(std::string_view file, std::istream& in) : file_(file), in_(in) {
    in_.clear();
    in_.seekg(0, std::ios::end);
    size_ = static_cast<std::uint64_t>(std::max<std::streamoff>(0, in_.tellg()));
  }

  std::uint64_t size() const { return size_; }

  [[noreturn]] void refuse(std::uint64_t offset, const std::string& reason) const {
    refuse_file(file_, offset, reason);
  }

  // Reads a range of the archive, and checks it against the file's size before it allocates.
  template <class Bytes = std::string>
  Bytes read(std::uint64_t offset, std::uint64_t count) const {
    if (offset > size_ || count > size_ - offset)
      refuse(size_, "truncated: the archive claims bytes that do not follow");
    Bytes bytes(count, 0);
    in_.clear();
    in_.seekg(static_cast<std::streamoff>(offset));
    in_.read(reinterpret_cast<char*>(bytes.data()), static_cast<std::streamsize>(count));
    if (static_cast<std::uint64_t>(in_.gcount()) != count) refuse(offset, "cannot be read further");
    return bytes;
  }

 private:
  std::string_view file_;
  std::istream& in_;
  std::uint64_t size_ = 0;
};

struct CentralDirectory {
  std::uint64_t offset = 0, size = 0;
};

CentralDirectory find_central_directory(const Archive& archive) {
  constexpr std::uint64_t kEnd = 22, kLongestComment = 65'535, kLocator = 20, kEnd64 = 56;
  const std::uint64_t tail_size = std::min(archive.size(), kEnd + kLongestComment);
  const std::uint64_t tail_offset = archive.size() - tail_size;
  const std::string tail = archive.read(tail_offset, tail_size);
  const std::size_t at = tail.rfind(std::string_view("PK\5\6", 4));
  if (at == std::string::npos || tail.size() - at < kEnd)
    archive.refuse(archive.size(), "no directory at the end; expected a whole ZIP archive");
  CentralDirectory directory{read_zip_integer(tail, at + 16, 4), read_zip_integer(tail, at + 12, 4)};
  if (directory.offset != kIn64Bits && directory.size != kIn64Bits) return directory;
  const std::uint64_t end = tail_offset + at;
  if (end < kLocator) archive.refuse(end, "no 64-bit directory");
  const std::string locator = archive.read(end - kLocator, kLocator);
  if (!locator.starts_with("PK\6\7")) archive.refuse(end - kLocator, "no 64-bit directory");
  const std::string end64 = archive.read(read_zip_integer(locator, 8, 8), kEnd64);
  if (!end64.starts_with("PK\6\6")) archive.refuse(read_zip_integer(locator, 8, 8), "no 64-bit directory");
  return {read_zip_integer(end64, 48, 8), read_zip_integer(end64, 40, 8)};
}

// Reads a member's ZIP64 record (id 1), which lists those of its sizes and offset that exceed 32 bits.
void read_zip64_record(const Archive& archive, std::string_view extra, ZipMember& member) {
  constexpr std::size_t kRecordHeader = 4;
  while (extra.size() >= kRecordHeader) {
    const std::uint64_t id = read_zip_integer(extra, 0, 2), size = read_zip_integer(extra, 2, 2);
    extra.remove_prefix(kRecordHeader);
    if (size > extra.size()) break;
    if (id == 1) {
      std::size_t at = 0;
      for (std::uint64_t* const field : {&member.size, &member.packed, &member.offset}) {
        if (*field != kIn64Bits) continue;
        if (at + 8 > size) archive.refuse(member.offset, "a directory entry without its 64-bit sizes");
        *field = read_zip_integer(extra, at, 8);
        at += 8;
      }
      return;
    }
    extra.remove_prefix(size);
  }
}

std::vector<std::uint8_t> inflate_all(const Archive& archive, const ZipMember& member, std::string packed) {
  z_stream stream{};
  if (inflateInit2(&stream, -MAX_WBITS) != Z_OK) throw std::bad_alloc();  // raw deflate, no header
  const std::unique_ptr<z_stream, decltype(&inflateEnd)> ends(&stream, &inflateEnd);
  std::vector<std::uint8_t> bytes(member.size);
  std::size_t taken = 0, made = 0;
  int status = Z_OK;
  while (status == Z_OK) {
    constexpr std::size_t kMost = std::numeric_limits<uInt>::max();
    std::uint8_t none = 0;  // zlib needs an output pointer even if nothing is left to write
    const auto in = static_cast<uInt>(std::min(packed.size() - taken, kMost));
    const auto out = static_cast<uInt>(std::min(bytes.size() - made, kMost));
    stream.next_in = reinterpret_cast<Bytef*>(packed.data()) + taken;
    stream.avail_in = in;
    stream.next_out = out > 0 ? bytes.data() + made : &none;
    stream.avail_out = out;
    status = inflate(&stream, Z_NO_FLUSH);
    taken += in - stream.avail_in;
    made += out - stream.avail_out;
  }
  if (status != Z_STREAM_END || made != bytes.size())
    archive.refuse(member.offset,
                   shown(member.name) + " is damaged: its compressed data does not fit its size");
  return bytes;
}

}  // namespace

std::vector<ZipMember> list_zip(std::string_view file, std::istream& in) {
  constexpr std::size_t kEntry = 46;
  const Archive archive(file, in);
  const CentralDirectory place = find_central_directory(archive);
  if (place.size > kMostDirectory) archive.refuse(place.offset, "a directory that is too large");
  const std::string directory = archive.read(place.offset, place.size);
  std::vector<ZipMember> members;
  for (std::size_t at = 0; at < directory.size();) {
    const std::string_view entry = std::string_view(directory).substr(at);
    if (entry.size() < kEntry || !entry.starts_with("PK\1\2"))
      archive.refuse(place.offset + at, "a damaged directory");
    const std::uint64_t name = read_zip_integer(entry, 28, 2), extra = read_zip_integer(entry, 30, 2),
                        comment = read_zip_integer(entry, 32, 2);
    if (name + extra + comment > entry.size() - kEntry)
      archive.refuse(place.offset + at, "a damaged directory");
    const std::uint64_t method = read_zip_integer(entry, 10, 2);
    ZipMember member{
        std::string(entry.substr(kEntry, name)), method != 0,
        read_zip_integer(entry, 20, 4),          read_zip_integer(entry, 24, 4),
        read_zip_integer(entry, 42, 4),          static_cast<std::uint32_t>(read_zip_integer(entry, 16, 4))};
    constexpr std::uint64_t kDeflate = 8;
    if (method != 0 && method != kDeflate)
      archive.refuse(place.offset + at, shown(member.name) + " is packed by method " +
                                            std::to_string(method) +
                                            "; expected 0 or 8, as numpy.savez writes");
    read_zip64_record(archive, entry.substr(kEntry + name, extra), member);
    members.push_back(std::move(member));
    at += kEntry + name + extra + comment;
  }
  return members;
}

namespace {

std::uint64_t member_data_offset(const Archive& archive, const ZipMember& member) {
  constexpr std::uint64_t kHeader = 30;
  const std::string header = archive.read(member.offset, kHeader);
  if (!header.starts_with("PK\3\4"))
    archive.refuse(member.offset, "a damaged header of " + shown(member.name));
  return member.offset + kHeader + read_zip_integer(header, 26, 2) + read_zip_integer(header, 28, 2);
}

void check_crc(const Archive& archive, const ZipMember& member, uLong crc) {
  if (crc != member.crc)
    archive.refuse(member.offset, shown(member.name) + " is damaged: its checksum differs");
}

}  // namespace

void check_zip_member(std::string_view file, std::istream& in, const ZipMember& member) {
  constexpr std::uint64_t kPiece = std::uint64_t{1} << 20U;
  if (member.is_deflated || member.size != member.packed) {
    read_zip_member(file, in, member, std::numeric_limits<std::uint64_t>::max());
    return;
  }
  const Archive archive(file, in);
  const std::uint64_t begin = member_data_offset(archive, member);
  uLong crc = 0;
  for (std::uint64_t done = 0; done < member.size; done += kPiece) {
    const auto piece =
        archive.read<std::vector<std::uint8_t>>(begin + done, std::min(kPiece, member.size - done));
    crc = crc32_z(crc, piece.data(), piece.size());
  }
  check_crc(archive, member, crc);
}

std::vector<std::uint8_t> read_zip_member(std::string_view file, std::istream& in, const ZipMember& member,
                                          std::uint64_t most_bytes) {
  constexpr std::uint64_t kBestRatio = 1032;  // the highest compression ratio of deflate
  const Archive archive(file, in);
  const std::uint64_t begin = member_data_offset(archive, member);
  const bool possible =
      member.is_deflated ? member.size / kBestRatio <= member.packed : member.size == member.packed;
  if (member.size > most_bytes || !possible)
    archive.refuse(member.offset, shown(member.name) + " claims " + std::to_string(member.size) +
                                      " bytes; expected at most " + std::to_string(most_bytes) +
                                      ", and as many as are packed");
  require_memory(std::string(file) + "/" + member.name,
                 member.size + (member.is_deflated ? std::min(member.packed, archive.size()) : 0));
  auto bytes = member.is_deflated ? inflate_all(archive, member, archive.read(begin, member.packed))
                                  : archive.read<std::vector<std::uint8_t>>(begin, member.packed);
  check_crc(archive, member, crc32_z(0, bytes.data(), bytes.size()));
  return bytes;
}

}  // namespace gossamer
