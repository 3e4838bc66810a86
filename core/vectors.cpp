#include "core/vectors.h"

#include "core/formulas/apply.h"

namespace gossamer {

void fill_floats(Floats y, float value) { apply_formula(formulas::Fill{value}, y); }

void subtract(ConstFloats a, ConstFloats b, Floats difference) {
  apply_formula(formulas::Subtract{}, a, b, difference);
}

void scale(Floats y, float factor) { apply_formula(formulas::Scale{factor}, y); }

void add_scaled(Floats y, float factor, ConstFloats x) { apply_formula(formulas::AddScaled{factor}, y, x); }

void add_proximal(Floats gradient, float mu, ConstFloats w, ConstFloats anchor) {
  apply_formula(formulas::AddProximal{mu}, gradient, w, anchor);
}

void momentum_step(Floats w, Floats velocity, ConstFloats gradient, float momentum, float lr) {
  apply_formula(formulas::ElasticMomentum{momentum, lr}, w, velocity, gradient);
}

void clear_fixed(Floats gradient, ConstFloats fixed) {
  apply_formula(formulas::ClearFixed{}, gradient, fixed);
}

void restore_fixed(Floats w, ConstFloats fixed) { apply_formula(formulas::RestoreFixed{}, w, fixed); }

}  // namespace gossamer
