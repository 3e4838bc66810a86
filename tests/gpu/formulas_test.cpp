// Formulas on a GPU, or on its stand-in, against the host's loops.
#include <gmock/gmock.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <vector>

#include "core/formulas/apply.h"
#include "core/rng.h"
#include "core/vectors.h"
#include "gpu/libtorch/formula_runner.h"
#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {
namespace {

constexpr std::size_t kFormulas = std::variant_size_v<Formula::Kinds>;
constexpr std::size_t kOperandFloats = 5003;

// Its constants are 0.9, 0.83, 0.76 and so on.
template <class Kind>
Formula formula_with_constants() {
  if constexpr (std::is_empty_v<Kind>) {
    return {Kind{}};
  } else {
    std::array<float, sizeof(Kind) / sizeof(float)> constants{};
    for (std::size_t i = 0; i < constants.size(); ++i) constants[i] = 0.9F - 0.07F * static_cast<float>(i);
    return {std::bit_cast<Kind>(constants)};
  }
}

template <std::size_t... kIndex>
std::array<Formula, kFormulas> all_formulas(std::index_sequence<kIndex...>) {
  return {formula_with_constants<std::variant_alternative_t<kIndex, Formula::Kinds>>()...};
}

class FormulaOnAGpu : public testing::TestWithParam<std::size_t> {
 protected:
  // Returns how many floats differ from the host's, also among those between the operands.
  std::size_t differing_floats(FormulaKernels kernels) const {
    const Formula formula = all_formulas(std::make_index_sequence<kFormulas>())[GetParam()];
    const std::size_t operands =
        std::visit([]<class Kind>(const Kind&) { return OperandsOf<Kind>::kCount; }, formula.kind);
    Rng rng(GetParam(), Purpose::test);
    FloatBuffer wanted(operands * (kOperandFloats + 2)), found(wanted.size());
    for (float& value : wanted)
      value = rng.below(20) == 0 ? std::numeric_limits<float>::quiet_NaN() : rng.uniform_float() - 0.1F;
    Gpu& gpu = *gpu_of({at::kCUDA, 0});
    const FloatVector there({wanted.size(), &gpu});
    copy_floats(wanted, there.floats());
    std::vector<ConstFloats> on_host;
    std::vector<float*> on_gpu;
    for (std::size_t begin = 1; begin < wanted.size(); begin += kOperandFloats + 2) {
      on_host.emplace_back(std::span(wanted).subspan(begin, kOperandFloats));
      on_gpu.push_back(there.floats().data() + begin);
    }
    apply_to_operands(formula, on_host);
    FormulaRunner(gpu, 0, kernels).apply(formula, on_gpu, kOperandFloats);
    copy_floats(there.floats(), found);
    std::size_t differing = 0;
    for (std::size_t i = 0; i < wanted.size(); ++i)
      differing += (std::isnan(wanted[i]) ? std::isnan(found[i]) : wanted[i] == found[i]) ? 0 : 1;
    return differing;
  }

  static inline int launches = 0;
};

TEST_P(FormulaOnAGpu, HasTheHostsBitsByOperators) { EXPECT_EQ(differing_floats(nullptr), 0U); }

TEST_P(FormulaOnAGpu, HasTheHostsBitsByTheKernelOfThisBuild) {
  if (formula_kernels() == nullptr) GTEST_SKIP() << "this build has no kernels";
  launches = 0;
  EXPECT_EQ(differing_floats([](auto... arguments) {
              ++launches;
              formula_kernels()(arguments...);
            }),
            0U);
  EXPECT_EQ(launches, 2);  // the trial, and the work
}

TEST_P(FormulaOnAGpu, DoesWithoutAKernelThatIsWrongOrFails) {
  launches = 0;
  EXPECT_EQ(differing_floats([](auto...) { ++launches; }), 0U);
  EXPECT_EQ(launches, 1);
  testing::internal::CaptureStdout();
  EXPECT_EQ(differing_floats([](auto...) -> void { throw std::runtime_error("CUDA error: no image"); }), 0U);
  EXPECT_THAT(testing::internal::GetCapturedStdout(),
              testing::HasSubstr("(CUDA error: no image), so libtorch's"));
}

INSTANTIATE_TEST_SUITE_P(All, FormulaOnAGpu, testing::Range<std::size_t>(0, kFormulas));

TEST(Formulas, RefuseOperandsOfTwoPlacesOrSizes) {
  FloatBuffer three(3, 1.0F), four(4, 1.0F);
  const FloatVector there({3, gpu_of({at::kCUDA, 0})});
  EXPECT_THROW(add_scaled(three, 1, there.floats()), std::logic_error);
  EXPECT_THROW(add_scaled(three, 1, four), std::logic_error);
  EXPECT_THROW(static_cast<void>(there.floats().host()), std::logic_error);
}

}  // namespace
}  // namespace gossamer
