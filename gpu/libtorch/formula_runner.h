#pragma once

#include <array>
#include <mutex>
#include <span>
#include <variant>

#include "core/formulas/formula.h"
#include "gpu/kernels.h"

namespace gossamer {

// Applies formulas on a GPU, each by its kernel if that gives the CPU's bits on a fixed vector, and otherwise
// by libtorch's operators. Thread-safe.
class FormulaRunner {
 public:
  // `number` is the GPU's. `kernels` may be null.
  FormulaRunner(Gpu& gpu, int number, FormulaKernels kernels)
      : gpu_(gpu), number_(number), kernels_(kernels) {}

  void apply(const Formula& formula, std::span<float* const> operands, std::size_t count);
  // Returns a bound on the memory that libtorch's operators take for operands of this size.
  static std::size_t most_temporary_floats(std::size_t count) noexcept;

 private:
  struct Trial {
    std::once_flag made;
    bool has_passed = false;
  };
  bool try_kernel(const Formula& formula, std::size_t operands);

  Gpu& gpu_;
  int number_;
  FormulaKernels kernels_;
  std::array<Trial, std::variant_size_v<Formula::Kinds>> trials_;
  std::once_flag warned_;
};

}  // namespace gossamer
