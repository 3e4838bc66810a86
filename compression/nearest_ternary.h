#pragma once

#include <memory>

#include "compression/method.h"
#include "core/options.h"

namespace gossamer {

// Returns whether terngrad rounds to the nearest value: for model deltas that gossiping peers train from.
bool rounds_to_nearest(const Options& options);

// Returns a method with terngrad's payload that rounds each value to the nearest of 0, s and -s. The next
// delta makes up for the bias, so random rounding would only add noise to the shared models.
std::unique_ptr<Method> make_nearest_ternary(Options options);

}  // namespace gossamer
