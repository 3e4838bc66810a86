#pragma once

#include <cstddef>

namespace gossamer {

// Matrices in panels have a multiple of so many columns, whatever the processor's vectors.
inline constexpr std::size_t kPanelColumns = 32;

}  // namespace gossamer
