#pragma once

#include <functional>
#include <memory>

#include "compression/compressor.h"

namespace gossamer {

// What decompression writes for frozen tensors, which are not sent. For personal tensors it writes zeros.
enum class FrozenAs { zeros, values };

using MakeCompressor = std::function<std::unique_ptr<Compressor>(const ParameterLayout& layout)>;
// Returns a compressor for vectors of the whole layout that uses `make` for the tensors that are sent.
std::unique_ptr<Compressor> make_for_travelling_part(const ParameterLayout& layout, FrozenAs received,
                                                     const MakeCompressor& make);

}  // namespace gossamer
