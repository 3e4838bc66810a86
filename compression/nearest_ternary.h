#pragma once

#include <memory>

#include "compression/method.h"

namespace gossamer {

// Returns whether these are the differences of terngrad that gossiping peers train from.
bool rounds_to_nearest(const Options& options);

// terngrad's payload, with each value rounded to the nearest of 0, s and -s. The next difference makes up for
// the bias, so random rounding would only add noise to the shared models.
std::unique_ptr<Method> make_nearest_ternary(Options options);

}  // namespace gossamer
