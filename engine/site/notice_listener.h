#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "comms/transport.h"
#include "core/run_folder.h"

namespace gossamer {

// Returns the id under which sites keep the states and records of the run in this folder, and stores a new
// one if there is none. Throws FileError and RunError.
std::string read_or_make_run_id(const RunFolder& folder);

// Wraps `listener` to handle frames of FrameType::site: logs refusals, and stores in the run's folder each
// recording site's last signature and the hashes of the models that it is sent. At an aggregator, `folder`
// and `run_id` are empty.
std::unique_ptr<Transport> with_site_notices(std::unique_ptr<Transport> listener, const RunFolder& folder,
                                             const std::string& run_id, std::int64_t clients);

}  // namespace gossamer
