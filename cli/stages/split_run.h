#pragma once

#include <memory>
#include <string>

#include "cli/federation.h"
#include "core/settings/split_learning.h"
#include "pipeline/split/lines.h"

// Split learning in the program's commands (docs/split_learning.md).
namespace gossamer {

class MpiSession;

// The last step of a Federation's constructor in place of the whole model: `initial` has a device's tensors.
void set_up_split(Federation& federation);

// Makes this process the edge: it gets the whole model, and its coordinator and listener serve devices.
std::shared_ptr<SplitEdge> become_edge(Federation& federation);

// `federation` outlives the device.
std::unique_ptr<SplitDevice> make_split_device(const Federation& federation);

// Takes part in the run with these clients.
DeviceEnd run_devices(const Federation& federation, Transport& transport, SessionSettings settings,
                      const std::function<bool()>& stop_requested);

void simulate_split(Federation& federation);
// In split_ranks.cpp. Rank 0 is the edge.
void train_split(Federation& federation, MpiSession& session);

// The end of --dry-run: the costs of a device beside those of the whole model.
std::string plan_of_split(const Federation& federation);

}  // namespace gossamer
