#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace gossamer {

struct EmnistSplit {
  std::string_view name;
  std::int64_t classes;
  std::int32_t first_label;
};
inline constexpr std::array<EmnistSplit, 6> kEmnistSplits{{{"balanced", 47, 0},
                                                           {"byclass", 62, 0},
                                                           {"bymerge", 47, 0},
                                                           {"letters", 26, 1},
                                                           {"digits", 10, 0},
                                                           {"mnist", 10, 0}}};

}  // namespace gossamer
