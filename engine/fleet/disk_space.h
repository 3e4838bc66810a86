#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/layout.h"
#include "core/options.h"
#include "core/run_folder.h"

namespace gossamer {

// Returns a warning if a server's journal, waiting updates and checkpoints need more than `free_bytes`.
// Updates whose length depends on their values count as empty.
std::optional<std::string> why_disk_is_too_small(const Options& options, const ParameterLayout& layout,
                                                 std::uint64_t free_bytes);
// Logs the warning of why_disk_is_too_small(). A resumed run's files count as free, since they are replaced.
void warn_of_little_disk(const Options& options, const ParameterLayout& layout, const RunFolder& folder);

}  // namespace gossamer
