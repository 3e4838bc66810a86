#pragma once

#include "core/formulas/arithmetic.h"

// The steps of core/optimizers/, whose files cite the papers. `w` is a weight, and `g` its gradient.
namespace gossamer::formulas {

// A step of a running mean.
struct Mean {
  float keep, gain;

  template <class V>
  GOSSAMER_FORMULA V operator()(const V& mean, const V& value) const {
    return keep * mean + gain * value;
  }
};

struct SgdStep {
  float rate, weight_decay;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g) const {
    w -= rate * (g + weight_decay * w);
  }
};

struct MomentumStep {
  float rate, weight_decay, momentum;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& velocity) const {
    assign(velocity, momentum * velocity + (g + weight_decay * w));
    w -= rate * velocity;
  }
};

struct NesterovStep {
  float rate, weight_decay, momentum;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& velocity) const {
    const V decayed = g + weight_decay * w;
    assign(velocity, momentum * velocity + decayed);
    w -= rate * (decayed + momentum * velocity);
  }
};

struct AdamStep {
  float step, weight_decay;
  float shrink;  // AdamW's decay, as a factor
  Mean first, second;
  float epsilon, root_correction;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& mean, V& square) const {
    w *= shrink;
    const V decayed = g + weight_decay * w;
    assign(mean, first(mean, decayed));
    assign(square, second.keep * square + second.gain * decayed * decayed);
    w -= step * mean / (divided(root(square), root_correction) + epsilon);
  }
};

struct AmsGradStep {
  float step, weight_decay;
  Mean first, second;
  float epsilon, root_correction;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& mean, V& square, V& largest) const {
    const V decayed = g + weight_decay * w;
    assign(mean, first(mean, decayed));
    assign(square, second(square, decayed * decayed));
    assign(largest, larger(largest, square));
    w -= step * mean / (divided(root(largest), root_correction) + epsilon);
  }
};

struct AdaMaxStep {
  float step, weight_decay;
  Mean first, second;
  float epsilon;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& mean, V& largest) const {
    const V decayed = g + weight_decay * w;
    assign(mean, first(mean, decayed));
    assign(largest, larger(second.keep * largest, magnitude(decayed) + epsilon));
    w -= step * mean / largest;
  }
};

struct NadamStep {
  float by_gradient, by_mean, weight_decay;
  Mean first, second;
  float epsilon, correction;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& mean, V& square) const {
    const V decayed = g + weight_decay * w;
    assign(mean, first(mean, decayed));
    assign(square, second(square, decayed * decayed));
    w -= (by_gradient * decayed + by_mean * mean) / (root(divided(square, correction)) + epsilon);
  }
};

struct RmsPropStep {
  float rate, weight_decay;
  Mean mean;
  float epsilon;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& square) const {
    const V decayed = g + weight_decay * w;
    assign(square, mean.keep * square + mean.gain * decayed * decayed);
    w -= rate * decayed / (root(square) + epsilon);
  }
};

struct AdagradStep {
  float rate, weight_decay, epsilon;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& sum) const {
    const V decayed = g + weight_decay * w;
    sum += decayed * decayed;
    w -= rate * decayed / (root(sum) + epsilon);
  }
};

struct AdadeltaStep {
  float rate, weight_decay;
  Mean mean;
  float epsilon;

  template <class V>
  GOSSAMER_FORMULA void operator()(V& w, const V& g, V& gradient_square, V& delta_square) const {
    const V decayed = g + weight_decay * w;
    assign(gradient_square, mean(gradient_square, decayed * decayed));
    const V delta = root(delta_square + epsilon) / root(gradient_square + epsilon) * decayed;
    assign(delta_square, mean(delta_square, delta * delta));
    w -= rate * delta;
  }
};

}  // namespace gossamer::formulas
