#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "comms/transport.h"

namespace gossamer {

// Returns the id under which sites have recorded the run in this folder, or else a new id. Throws FileError.
std::string read_or_make_run_id(const std::filesystem::path& folder);

// Wraps `listener` to handle frames of FrameType::site: logs refusals, and stores in the run's folder each
// recording site's last signature and the hashes of the models that it is sent. At an aggregator, `folder`
// and `run_id` are empty.
std::unique_ptr<Transport> with_site_notices(std::unique_ptr<Transport> listener,
                                             const std::filesystem::path& folder, const std::string& run_id,
                                             std::int64_t clients);

}  // namespace gossamer
