#include "datasets/files/data_file.h"

#include <zlib.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <limits>
#include <memory>
#include <span>

#include "core/error.h"
#include "core/progress.h"
#include "core/system/input_memory.h"
#include "core/text/printable.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostTableBytes = std::uint64_t{1} << 32U;

std::string limit_reason(std::uint64_t most_bytes) {
  return "longer than the " + std::to_string(most_bytes) + " bytes that are accepted here";
}

std::vector<std::uint8_t> read_whole(const std::filesystem::path& file, std::uint64_t most_bytes) {
  std::error_code failed;
  if (!std::filesystem::is_regular_file(file, failed)) {
    throw FileError(file.string() +
                    (std::filesystem::exists(file, failed) ? ": not a file" : ": no such file"));
  }
  const std::uint64_t size = std::filesystem::file_size(file, failed);
  if (failed) throw FileError(file.string() + ": " + failed.message());
  if (size > most_bytes) refuse_file(file.string(), most_bytes, limit_reason(most_bytes));
  require_memory(file.string(), size);
  std::ifstream in(file, std::ios::binary);
  if (!in) throw FileError(file.string() + ": cannot be opened: " + std::strerror(errno));
  std::vector<std::uint8_t> bytes(size);
  in.read(reinterpret_cast<char*>(bytes.data()), static_cast<std::streamsize>(size));
  if (static_cast<std::uint64_t>(in.gcount()) != size) {
    refuse_file(file.string(), static_cast<std::uint64_t>(in.gcount()), "cannot be read further");
  }
  return bytes;
}

struct Inflater {
  Inflater() {
    // 16: expect a gzip header and check its CRC.
    if (inflateInit2(&stream, 16 + MAX_WBITS) != Z_OK) throw std::bad_alloc();
  }
  ~Inflater() { inflateEnd(&stream); }
  Inflater(const Inflater&) = delete;
  Inflater& operator=(const Inflater&) = delete;

  z_stream stream{};
};

// The last four bytes of a gzip file say how much its last member holds, modulo 4 GiB. They are only a hint,
// and deflate cannot do better than 1032 to 1.
std::uint64_t size_hint(const std::vector<std::uint8_t>& packed) {
  std::uint64_t hint = 0;
  if (packed.size() >= 18) {
    for (std::size_t i = 0; i < 4; ++i) hint |= std::uint64_t{packed[packed.size() - 4 + i]} << (8 * i);
  }
  return hint / 1032 <= packed.size() ? hint : 0;
}

// Fills `bytes` from one gzip member or several, and only counts the rest. Returns the whole size, or a size
// above `most_bytes` as soon as it is passed.
std::uint64_t inflate_into(std::span<std::uint8_t> bytes, const std::string& file,
                           std::vector<std::uint8_t>& packed, std::uint64_t most_bytes) {
  Inflater inflater;
  z_stream& stream = inflater.stream;
  std::vector<std::uint8_t> scratch(std::size_t{1} << 17U);
  std::uint64_t made = 0;
  std::size_t taken = 0;
  while (made <= most_bytes) {
    const std::span<std::uint8_t> out = made < bytes.size() ? bytes.subspan(made) : std::span(scratch);
    constexpr std::size_t kMost = std::numeric_limits<uInt>::max();
    stream.next_in = packed.data() + taken;
    stream.avail_in = static_cast<uInt>(std::min(packed.size() - taken, kMost));
    stream.next_out = out.data();
    stream.avail_out = static_cast<uInt>(std::min(out.size(), kMost));
    const auto in_before = stream.avail_in;
    const auto out_before = stream.avail_out;
    const int status = inflate(&stream, Z_NO_FLUSH);
    taken += in_before - stream.avail_in;
    made += out_before - stream.avail_out;
    if (status == Z_STREAM_END) {
      if (taken == packed.size()) break;
      inflateReset(&stream);
    } else if (status == Z_BUF_ERROR || (status == Z_OK && taken == packed.size() && stream.avail_out > 0)) {
      refuse_file(file, taken, "the compressed data ends early");
    } else if (status != Z_OK) {
      refuse_file(
          file, taken,
          std::string("not a whole gzip file: ") + (stream.msg != nullptr ? stream.msg : "invalid data"));
    }
  }
  return made;
}

// The buffer never grows: if the hint is too small, the file is read a second time.
std::vector<std::uint8_t> decompress(const std::string& file, std::vector<std::uint8_t> packed,
                                     std::uint64_t most_bytes) {
  const MemoryRoom room = memory_room();
  const std::uint64_t most = std::min(most_bytes, room.free), hint = size_hint(packed);
  std::vector<std::uint8_t> bytes(hint <= most ? hint : 0);
  const std::uint64_t size = inflate_into(bytes, file, packed, most);
  if (size > most_bytes) refuse_file(file, 0, "decompresses to something " + limit_reason(most_bytes));
  if (size > most) {
    throw FileError(file + ": decompresses to at least " +
                    readable_bytes(static_cast<double>(std::max(size, hint))) +
                    ", too much for the memory; " + room.text());
  }
  if (size > bytes.size()) {
    bytes = std::vector<std::uint8_t>();
    bytes.resize(size);
    inflate_into(bytes, file, packed, most);
  }
  bytes.resize(size);
  return bytes;
}

// Leaves all other faults of the file to read_data_file().
void check_line_lengths(const std::filesystem::path& file) {
  constexpr std::uint64_t kLongestLine = std::uint64_t{32} << 20U;
  const std::unique_ptr<gzFile_s, decltype(&gzclose)> in(gzopen(file.c_str(), "rbe"), gzclose);
  std::string part(std::size_t{1} << 16U, '\0');
  std::uint64_t offset = 0, line = 0;
  for (int size = 0; in && offset <= kMostTableBytes &&
                     (size = gzread(in.get(), part.data(), static_cast<unsigned>(part.size()))) > 0;) {
    const std::string_view text(part.data(), static_cast<std::size_t>(size));
    if (offset + std::min(text.find_first_of("\r\n"), text.size()) - line > kLongestLine)
      refuse_file(file.string(), line, "a line of over 32 MiB; expected a table with one row per line");
    if (const std::size_t end = text.find_last_of("\r\n"); end != text.npos) line = offset + end + 1;
    offset += text.size();
  }
}

}  // namespace

void refuse_file(std::string_view file, std::uint64_t offset, const std::string& reason) {
  throw FileError(std::string(file) + ": offset " + std::to_string(offset) + ": " + reason);
}

std::string shown(std::string_view text) {
  std::size_t length = std::min<std::size_t>(text.size(), 24);
  // Not inside a character.
  while (length < std::min<std::size_t>(text.size(), 27) && (text[length] & 0xC0) == 0x80) ++length;
  return "'" + printable(text.substr(0, length)) + (text.size() > length ? "...'" : "'");
}

std::string ending_of(const std::filesystem::path& file) {
  const std::string ending = in_lower_case(file.extension().string());
  return ending == ".gz" ? in_lower_case(file.stem().extension().string()) : ending;
}

std::vector<std::uint8_t> read_data_file(const std::filesystem::path& file, std::uint64_t most_bytes) {
  return within_memory(file.string(), [&] {
    std::vector<std::uint8_t> bytes = read_whole(file, most_bytes);
    const bool packed = bytes.size() >= 2 && bytes[0] == 0x1F && bytes[1] == 0x8B;
    if (file.extension() != ".gz" && !packed) return bytes;
    return decompress(file.string(), std::move(bytes), most_bytes);
  });
}

std::vector<std::uint8_t> read_table_file(const std::filesystem::path& file) {
  std::error_code ignored;
  if (std::filesystem::file_size(file, ignored) <= std::min(kMostTableBytes, memory_room().free)) check_line_lengths(file);
  return read_data_file(file, kMostTableBytes);
}

std::filesystem::path find_data_file(const std::filesystem::path& folder, const std::string& name,
                                     const std::string& hint) {
  std::error_code ignored;
  if (std::filesystem::exists(folder / name, ignored)) return folder / name;
  if (std::filesystem::exists(folder / (name + ".gz"), ignored)) return folder / (name + ".gz");
  throw FileError((folder / name).string() + ": no such file (nor with .gz); " + hint);
}

// An installed program has the script beside its example configurations (cmake/GossamerInstall.cmake).
std::string download_hint(const std::string& dataset) {
  std::error_code failed;
  const auto program = std::filesystem::read_symlink("/proc/self/exe", failed);
  const auto installed = program.parent_path().parent_path() / "share/gossamer/get_data.sh";
  const std::string script =
      std::filesystem::exists(installed, failed) ? installed.string() : "scripts/get_data.sh";
  return script + " " + dataset + " DIR downloads it";
}

}  // namespace gossamer
