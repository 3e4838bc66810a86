#pragma once

#include <cstddef>
#include <span>

#include "core/formulas/formula.h"

namespace gossamer::cuda {

// See FormulaKernels in gpu/kernels.h.
void launch_formula(int gpu, const Formula& formula, std::span<float* const> operands, std::size_t count);

}  // namespace gossamer::cuda
