#include <cstddef>
#include <cstdint>
#include <sstream>
#include <string>

#include "core/error.h"
#include "datasets/leaf/leaf.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::istringstream in(std::string(reinterpret_cast<const char*>(data), size));
  gossamer::LeafUsers all;
  try {
    gossamer::parse_leaf("input", in, all);
  } catch (const gossamer::FileError&) {  // refused, as most inputs should be
  }
  for (const gossamer::LeafUser& user : all.users) {
    const auto width = static_cast<std::size_t>(all.width);
    const bool fits = all.is_text ? user.text.size() % (width + 1) == 0 && !user.text.empty()
                                  : user.pixels.size() + user.values.size() == user.labels.size() * width;
    if (!fits) __builtin_trap();
  }
  return 0;
}
