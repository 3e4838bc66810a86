#include "gpu/libtorch/formula_runner.h"

#include <ATen/ATen.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "core/formulas/apply.h"
#include "core/logging.h"
#include "core/rng.h"
#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {
namespace {

// Each operator makes a vector of its own, so long vectors go in pieces.
constexpr std::size_t kFloatsPerOperator = std::size_t{1} << 23U;
constexpr std::size_t kTrialFloats = 1500;  // per operand; no multiple of a kernel's block

void apply_by_operators(Gpu& gpu, const Formula& formula, std::span<float* const> operands,
                        std::size_t count) {
  const at::AutoDispatchBelowADInplaceOrView without_autograd;
  for (std::size_t begin = 0; begin < count; begin += kFloatsPerOperator) {
    const std::size_t size = std::min(kFloatsPerOperator, count - begin);
    const auto call = [&]<class Kind, std::size_t... kIndex>(const Kind& kind,
                                                             std::index_sequence<kIndex...>) {
      std::array tensors{tensor_of({operands[kIndex] + begin, size, &gpu})...};
      kind(tensors[kIndex]...);
    };
    std::visit([&]<class Kind>(
                   const Kind& kind) { call(kind, std::make_index_sequence<OperandsOf<Kind>::kCount>()); },
               formula.kind);
  }
}

// Values of both signs and many sizes, down to denormal ones, with some zeros and NaNs.
FloatBuffer trial_floats(std::size_t count) {
  Rng rng(0, Purpose::test);
  FloatBuffer values(count);
  for (float& value : values) {
    const std::uint64_t kind = rng.below(32);
    const int exponent = kind == 2 ? -130 : -static_cast<int>(rng.below(12));
    value = std::ldexp(rng.uniform_float() - 0.2F, exponent);
    if (kind < 2) value = kind == 0 ? 0 : std::numeric_limits<float>::quiet_NaN();
  }
  return values;
}

bool is_same_float(float a, float b) {
  return std::isnan(a) ? std::isnan(b) : std::bit_cast<std::uint32_t>(a) == std::bit_cast<std::uint32_t>(b);
}

}  // namespace

void FormulaRunner::apply(const Formula& formula, std::span<float* const> operands, std::size_t count) {
  Trial& trial = trials_[formula.kind.index()];
  if (kernels_ != nullptr)
    std::call_once(trial.made, [&] { trial.has_passed = try_kernel(formula, operands.size()); });
  if (trial.has_passed) return kernels_(number_, formula, operands, count);
  apply_by_operators(gpu_, formula, operands, count);
}

std::size_t FormulaRunner::most_temporary_floats(std::size_t count) noexcept {
  constexpr std::size_t kMostTemporaries = 12;
  return kMostTemporaries * std::min(count, kFloatsPerOperator);
}

bool FormulaRunner::try_kernel(const Formula& formula, std::size_t operands) {
  FloatBuffer wanted = trial_floats(operands * kTrialFloats), found(wanted.size());
  const FloatVector there({wanted.size(), &gpu_});
  copy_floats(wanted, there.floats());
  std::vector<ConstFloats> on_host;
  std::vector<float*> on_gpu;
  for (std::size_t i = 0; i < operands; ++i) {
    on_host.emplace_back(std::span(wanted).subspan(i * kTrialFloats, kTrialFloats));
    on_gpu.push_back(there.floats().data() + i * kTrialFloats);
  }
  apply_to_operands(formula, on_host);
  std::string fault = "its result differs from the CPU's";
  try {
    kernels_(number_, formula, on_gpu, kTrialFloats);
    copy_floats(there.floats(), found);
    if (std::ranges::equal(wanted, found, is_same_float)) return true;
  } catch (const std::runtime_error& error) {
    fault = error.what();
  }
  std::call_once(
      warned_, log_warning,
      "a kernel of the optimizers has failed its trial on cuda:" + std::to_string(number_) + " (" + fault +
          "), so libtorch's slower operators serve; build it with an nvcc and CMAKE_CUDA_ARCHITECTURES "
          "that fit this GPU and its driver");
  return false;
}

}  // namespace gossamer
