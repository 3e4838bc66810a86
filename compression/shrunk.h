#pragma once

#include <memory>
#include <string>

#include "compression/method.h"
#include "core/options.h"

namespace gossamer {

// Over a method whose error may be larger than the vector, since it is right only in the mean: what it
// decodes to is multiplied by the factor between 0 and 1 that brings it nearest to the vector, so that the
// error is at most as large. Then what is left out does not grow from message to message. The payload has
// the factor first.
std::unique_ptr<Method> make_shrunk(std::unique_ptr<Method> inner);

// Whether this method for updates needs that under error feedback. Otherwise its residual would grow to many
// times an update, or without bound.
bool is_shrunk_for_feedback(const std::string& method, const Options& options);

}  // namespace gossamer
