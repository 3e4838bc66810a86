#pragma once

#include <string>

#include "core/error.h"
#include "models/machine_fault.h"
#include "models/torch_reason.h"

namespace gossamer {

// Returns call(). An exception of the user's code becomes a one-line `Refusal` that begins with `place`.
template <class Refusal>
auto run_users_code(const std::string& place, const auto& call) {
  try {
    return call();
  } catch (const Error&) {
    throw;
  } catch (const std::exception& error) {
    if (machine_fault_line(error)) throw;
    throw Refusal(place + ": " + torch_reason(error));
  }
}

}  // namespace gossamer
