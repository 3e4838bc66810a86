#pragma once

#include <memory>

#include "pipeline/split/edge.h"
#include "server/coordinator.h"

namespace gossamer {

// Wraps `whole`, a synchronous coordinator of the whole model, so that a device and its layers at the edge
// server look like one client to it. Drivers see only the device's tensors. `options` must outlive it.
std::unique_ptr<Coordinator> make_split_coordinator(const Options& options,
                                                    std::unique_ptr<Coordinator> whole,
                                                    std::shared_ptr<SplitEdge> edge);

}  // namespace gossamer
