#pragma once

#include <cmath>
#include <concepts>

// The operations of formulas, besides + - * /. A value is a float, or a tensor of libtorch that stands for
// many. Each operation rounds once, so all places give the same bits. nvcc compiles this folder as C++20.
#ifdef __CUDACC__
#define GOSSAMER_FORMULA __host__ __device__
#else
#define GOSSAMER_FORMULA [[gnu::always_inline]] inline
#endif

namespace gossamer::formulas {

// `=` would make a tensor refer to other memory.
template <class V, class From>
GOSSAMER_FORMULA void assign(V& to, const From& from) {
  if constexpr (std::same_as<V, float>) {
    to = from;
  } else if constexpr (std::same_as<From, float>) {
    to.fill_(from);
  } else {
    to.copy_(from);
  }
}

// On a GPU, libtorch's `/` multiplies by the reciprocal of a number.
template <class V>
GOSSAMER_FORMULA V divided(const V& x, float divisor) {
  if constexpr (std::same_as<V, float>) {
    return x / divisor;
  } else {
    return x / x.new_full({}, divisor);
  }
}

template <class V>
GOSSAMER_FORMULA V root(const V& x) {
  using std::sqrt;
  return sqrt(x);
}

template <class V>
GOSSAMER_FORMULA V magnitude(const V& x) {
  using std::abs;
  return abs(x);
}

template <class Condition, class V>
GOSSAMER_FORMULA V choose(const Condition& condition, const V& if_true, const V& if_false) {
  if constexpr (std::same_as<V, float>) {
    return condition ? if_true : if_false;
  } else {
    return if_true.where(condition, if_false);
  }
}

template <class Condition, class V>
GOSSAMER_FORMULA V choose_or_zero(const Condition& condition, const V& if_true) {
  if constexpr (std::same_as<V, float>) {
    return condition ? if_true : 0.0F;
  } else {
    return if_true.masked_fill(~condition, 0);
  }
}

template <class V>
GOSSAMER_FORMULA V larger(const V& a, const V& b) {
  return choose(a < b, b, a);
}

template <class V>
GOSSAMER_FORMULA auto is_nan(const V& x) {
  using std::isnan;
  return isnan(x);
}

}  // namespace gossamer::formulas
