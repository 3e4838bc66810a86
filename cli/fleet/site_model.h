#pragma once

#include <chrono>
#include <optional>

#include "cli/federation.h"
#include "comms/messages/final_model.h"

// How the sites of a fleet get their models.
namespace gossamer {

// Refuses a model.out that could not be written at the end of the run.
void check_model_out_is_writable(const Options& options);
// Saves the final model, if one has arrived. `personal` is as in save_client_model(). Throws RunError if the
// model is invalid, or model.out cannot be written.
void keep_final_model(const Federation& federation, Model& model, const ModelInbox& inbox, ClientId client,
                      const std::optional<FloatBuffer>& personal);

}  // namespace gossamer
