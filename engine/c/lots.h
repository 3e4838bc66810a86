#pragma once

#include <optional>

#include "client/updates/journey.h"
#include "engine/c/tensors.h"

// DP-SGD in a loop: the library draws lots and noise, and counts the steps in a gossamer_lots.
namespace gossamer {

// Returns the steps that the privacy ledgers counted for `work`; nothing unless privacy.placement = example.
std::optional<gossamer_lots> planned_lots(const Options& options, const Assignment& work);

// Throws ConfigError unless `made` equals `granted` with all its steps done.
void check_all_lots_done(const gossamer_lots& granted, const gossamer_lots& made);
// Throws ConfigError if the update changes more parameters than have received noise.
void check_noise_covers_update(const gossamer_lots& made, RunTensors run, std::span<const float> update);

}  // namespace gossamer
