#pragma once

#include "core/floats.h"

namespace gossamer {

// The loops over flat vectors that the algorithms share. All floats of one call have the same size and
// place, where the loop runs; none overlap.

void fill_floats(Floats y, float value);
void subtract(ConstFloats a, ConstFloats b, Floats difference);
// y *= factor
void scale(Floats y, float factor);
// y += factor * x
void add_scaled(Floats y, float factor, ConstFloats x);
// FedProx: gradient += mu * (w - anchor)
void add_proximal(Floats gradient, float mu, ConstFloats w, ConstFloats anchor);
// EAMSGD: velocity = momentum * velocity - lr * gradient, w -= lr * gradient
void momentum_step(Floats w, Floats velocity, ConstFloats gradient, float momentum, float lr);
// Training under a mask: `fixed` has the weights that must stay, and NaN for those that are trained.
void clear_fixed(Floats gradient, ConstFloats fixed);
void restore_fixed(Floats w, ConstFloats fixed);

}  // namespace gossamer
