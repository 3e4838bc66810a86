#pragma once

#include <cstddef>

namespace gossamer {

// A matrix that is packed into panels has a multiple of this many columns, whatever the CPU's vector width.
inline constexpr std::size_t kPanelColumns = 32;

}  // namespace gossamer
