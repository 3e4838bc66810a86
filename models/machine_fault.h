#pragma once

#include <exception>
#include <optional>
#include <string>

namespace gossamer {

// Returns a one-line message with the memory limit if `error` is a failed allocation, also in libtorch.
std::optional<std::string> out_of_memory_line(const std::exception& error);
// Returns a one-line message if `error` is a failed allocation or a failure of the GPU.
std::optional<std::string> machine_fault_line(const std::exception& error);
// Returns whether a kernel has refused its input, such as an index out of range. The GPU then fails for the
// rest of the process.
bool is_device_assert(const std::exception& error);

}  // namespace gossamer
