#pragma once

#include <array>
#include <span>

#include "core/floats.h"
#include "core/formulas/formula.h"

namespace gossamer {

// apply_formula() without the check of the operands' number and constness.
void apply_to_operands(const Formula& formula, std::span<const ConstFloats> operands);

// Applies a formula where its operands lie. They have one size and one place, and do not overlap.
template <class Kind, class... Float>
requires std::is_invocable_v<decltype(&Kind::template operator()<float>), Kind, Float&...>
void apply_formula(const Kind& formula, FloatsOf<Float>... operands) {
  apply_to_operands({formula}, std::array{ConstFloats(operands)...});
}

}  // namespace gossamer
