#include "core/formulas/apply.h"

#include <stdexcept>
#include <utility>

#include "core/simd.h"

namespace gossamer {
namespace {

template <class Kind, class... Float>
GOSSAMER_MULTIVERSION void formula_loop(const Kind formula, std::size_t count,
                                        Float* __restrict... operands) {
  for (std::size_t i = 0; i < count; ++i) formula(operands[i]...);
}

}  // namespace

void apply_to_operands(const Formula& formula, std::span<const ConstFloats> operands) {
  const std::size_t count = operands.front().size();
  Gpu* const gpu = operands.front().gpu();
  const auto apply = [&]<class Kind, std::size_t... kIndex>(const Kind& kind,
                                                            std::index_sequence<kIndex...>) {
    if (((operands[kIndex].size() != count || operands[kIndex].gpu() != gpu) || ...))
      throw std::logic_error("the operands of a formula differ in size or place");
    const std::array addresses{const_cast<float*>(operands[kIndex].data())...};
    if (gpu == nullptr) return formula_loop(kind, count, addresses[kIndex]...);
    if (count > 0) gpu->apply(formula, addresses, count);
  };
  std::visit([&]<class Kind>(
                 const Kind& kind) { apply(kind, std::make_index_sequence<OperandsOf<Kind>::kCount>()); },
             formula.kind);
}

}  // namespace gossamer
