#include <cstddef>
#include <cstdint>
#include <sstream>
#include <string>

#include "core/error.h"
#include "datasets/files/zip_file.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::istringstream in(std::string(reinterpret_cast<const char*>(data), size));
  try {
    for (const gossamer::ZipMember& member : gossamer::list_zip("input", in)) {
      constexpr std::uint64_t kMost = 1 << 20;
      if (gossamer::read_zip_member("input", in, member, kMost).size() != member.size) __builtin_trap();
    }
  } catch (const gossamer::FileError&) {  // refused, as most inputs should be
  }
  return 0;
}
