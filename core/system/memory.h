#pragma once

#include <cstdint>
#include <filesystem>
#include <string_view>

namespace gossamer {

// The bytes of memory that this process can have: those of the machine, or fewer by its container or job.
std::uint64_t usable_memory();

// The least of `machine` and the bounds of the control groups (control_groups.h).
std::uint64_t usable_memory(std::uint64_t machine, const std::filesystem::path& groups,
                            std::string_view membership);

}  // namespace gossamer
