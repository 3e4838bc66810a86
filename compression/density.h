#pragma once

#include <optional>
#include <string>

#include "core/options.h"

// One rule for all sparsifiers. At a density d a value waits about 1 / d messages for its turn, so the
// papers' densities need thousands of messages, and a shorter run needs a higher one.
namespace gossamer {

// Returns the setting that holds this method's density; nothing if the user gave it, or if there is none.
std::optional<std::string> open_density(const Options& options, const std::string& method);

// Raises an open density, so that each value has enough turns in so many messages of a sender. Returns
// whether it did.
bool fit_density(Options& options, const std::string& method, double messages);

// Returns whether the settings ask for momentum before compression.
bool asks_for_momentum_correction(const Options& options);

}  // namespace gossamer
