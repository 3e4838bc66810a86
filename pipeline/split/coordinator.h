#pragma once

#include <memory>

#include "pipeline/split/edge.h"
#include "server/coordinator.h"

namespace gossamer {

// Makes a device and its work at the edge look like one client to `whole`, a coordinator in lockstep of the
// whole model. Drivers see only the device's tensors. `options` outlive the result.
std::unique_ptr<Coordinator> make_split_coordinator(const Options& options,
                                                    std::unique_ptr<Coordinator> whole,
                                                    std::shared_ptr<SplitEdge> edge);

}  // namespace gossamer
