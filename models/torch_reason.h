#pragma once

#include <exception>
#include <string>

namespace gossamer {

// Returns a libtorch error's message in one line, without the C++ or TorchScript stack trace. For any other
// exception, returns its first line.
std::string torch_reason(const std::exception& error);

}  // namespace gossamer
