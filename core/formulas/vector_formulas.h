#pragma once

#include "core/formulas/arithmetic.h"

// The formulas of the algorithms, which core/vectors.h applies.
namespace gossamer::formulas {

struct Fill {
  float value;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& y) const {
    assign(y, value);
  }
};

struct Subtract {
  template <class V>
  GOSSAMER_FORMULA void operator()(const V& a, const V& b, V& difference) const {
    assign(difference, a - b);
  }
};

struct Scale {
  float factor;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& y) const {
    y *= factor;
  }
};

struct AddScaled {
  float factor;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& y, const V& x) const {
    y += factor * x;
  }
};

struct AddProximal {
  float mu;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& g, const V& w, const V& anchor) const {
    g += mu * (w - anchor);
  }
};

struct ElasticMomentum {
  float momentum, rate;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, V& velocity, const V& g) const {
    assign(velocity, momentum * velocity - rate * g);
    w -= rate * g;
  }
};

struct ClearFixed {
  template <class V>
  GOSSAMER_FORMULA void operator()(V& g, const V& fixed) const {
    assign(g, choose_or_zero(is_nan(fixed), g));
  }
};

struct RestoreFixed {
  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& fixed) const {
    assign(w, choose(is_nan(fixed), w, fixed));
  }
};

}  // namespace gossamer::formulas
