#pragma once

#include <exception>
#include <optional>
#include <string>

namespace gossamer {

// If the error is a failed allocation, of this program or of libtorch: one line with the limit.
std::optional<std::string> out_of_memory_line(const std::exception& error);
// The same for that, and for a failure of the GPU.
std::optional<std::string> machine_fault_line(const std::exception& error);
// Returns whether a kernel has refused its input, such as an index out of range. The GPU then fails for the
// rest of the process.
bool is_device_assert(const std::exception& error);

}  // namespace gossamer
