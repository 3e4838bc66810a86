#pragma once

#include <array>
#include <cstddef>
#include <type_traits>
#include <variant>

#include "core/formulas/optimizer_formulas.h"
#include "core/formulas/vector_formulas.h"

namespace gossamer {

// What is done with each float of some vectors, written once for the host's loop, a CUDA kernel and
// libtorch's operators. A formula in this list gets all three.
struct Formula {
  using Kinds =
      std::variant<formulas::Fill, formulas::Subtract, formulas::Scale, formulas::AddScaled,
                   formulas::AddProximal, formulas::ElasticMomentum, formulas::ClearFixed,
                   formulas::RestoreFixed, formulas::SgdStep, formulas::MomentumStep, formulas::NesterovStep,
                   formulas::AdamStep, formulas::AmsGradStep, formulas::AdaMaxStep, formulas::NadamStep,
                   formulas::RmsPropStep, formulas::AdagradStep, formulas::AdadeltaStep>;
  Kinds kind;
};

template <class Call>
struct OperandsOfCall;

template <class Kind, class... Operand>
struct OperandsOfCall<void (Kind::*)(Operand&...) const> {
  static constexpr std::size_t kCount = sizeof...(Operand);
  static constexpr std::array<bool, kCount> kIsWritten{!std::is_const_v<Operand>...};
};

// How many operands a formula has, and which of them it writes.
template <class Kind>
using OperandsOf = OperandsOfCall<decltype(&Kind::template operator()<float>)>;

}  // namespace gossamer
