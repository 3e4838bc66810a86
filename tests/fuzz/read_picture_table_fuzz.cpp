#include <cstddef>
#include <cstdint>
#include <string>

#include "core/error.h"
#include "datasets/pictures/picture_table.h"
#include "tests/fuzz/require.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gossamer;
  for (const char* owner : {"", "3"}) {
    PictureSet set;
    try {
      parse_picture_table(
          "input", {reinterpret_cast<const char*>(data), size}, 0, {.owner = owner},
          [](std::string_view name) { return std::string(name); }, set);
    } catch (const Error&) {
      continue;
    }
    for (const PicturePart* part : {&set.train, &set.test}) {
      require(part->classes.numbers.size() == part->files.size());
      require(part->owners.numbers.size() == (*owner == '\0' ? 0 : part->files.size()));
    }
  }
  return 0;
}
