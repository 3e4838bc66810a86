#pragma once

#include <cstdint>
#include <filesystem>
#include <string_view>

namespace gossamer {

// Returns the bytes of memory available to this process: the machine's, or its container's or job's limit.
std::uint64_t usable_memory();

// Returns the minimum of `machine` and the memory limits of the control groups (control_groups.h).
std::uint64_t usable_memory(std::uint64_t machine, const std::filesystem::path& groups,
                            std::string_view membership);

}  // namespace gossamer
