#pragma once

#include <memory>
#include <string>

#include "cli/federation.h"
#include "core/settings/split_learning.h"
#include "pipeline/split/device_transport.h"

// Split learning in the program's commands (docs/split_learning.md).
namespace gossamer {

class MpiSession;

// Ends Federation's constructor for split learning: `initial` gets a device's tensors, not the whole model.
void set_up_split(Federation& federation);

// Makes this process the edge server, with the whole model and a coordinator and listener for devices.
std::shared_ptr<SplitEdge> become_edge(Federation& federation);

// Returns the device's side of split learning. `federation` must outlive it.
std::unique_ptr<SplitDevice> make_split_device(const Federation& federation);

// Runs the devices of `settings` as clients of the edge server.
DeviceEnd run_devices(const Federation& federation, Transport& transport, SessionSettings settings,
                      const std::function<bool()>& stop_requested);

void simulate_split(Federation& federation);
// Runs split learning under mpirun, with rank 0 as the edge server.
void train_split(Federation& federation, MpiSession& session);

// Returns the end of --dry-run's output: the costs of a device beside those of the whole model.
std::string split_plan_text(const Federation& federation);

}  // namespace gossamer
