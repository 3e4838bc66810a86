#pragma once

#include <exception>
#include <optional>
#include <string>

namespace gossamer {

// If the error is a failed allocation, of this program or of libtorch: one line with the limit.
std::optional<std::string> out_of_memory_line(const std::exception& error);

}  // namespace gossamer
