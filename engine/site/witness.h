#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>

#include "comms/transport.h"

namespace gossamer {

// The id under which sites have recorded the run in this folder; a new one if none has. Throws FileError.
std::string run_id_of(const std::filesystem::path& folder);

// `listener`, except that it takes the frames of FrameType::site: it logs refusals, and keeps in the run's
// folder each site's last signature and the hashes of the models that such sites are sent. An aggregator has
// neither a folder nor an id.
std::unique_ptr<Transport> witnessing(std::unique_ptr<Transport> listener,
                                      const std::filesystem::path& folder, const std::string& run_id,
                                      std::int64_t clients);

}  // namespace gossamer
