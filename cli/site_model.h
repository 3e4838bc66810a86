#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/federation.h"
#include "comms/final_model.h"

// How the sites of a fleet get their models.
namespace gossamer {

// The root's side of model.send. To be made before Federation::hand_over().
ModelOutbox outbox_of_root(const Federation& federation, Transport& transport);
// The time that final models may take to reach all clients over a slow line.
std::chrono::seconds time_for_final_models(const Federation& federation);

// Refuses a model.out that could not be written at the end of the run.
void check_model_out(const Options& options);
// Writes the final model, if one has arrived. `personal`: see save_client_model(). Throws RunError if the
// model is invalid, or model.out cannot be written.
void keep_final_model(const Federation& federation, Model& model, const ModelInbox& inbox, ClientId client,
                      const std::optional<FloatBuffer>& personal);

// Asks the server for its data.columns and data.classes, as KEY=VALUE. Empty if it tells none; not set after
// a stop signal. Throws RunError if it is silent for client.server_timeout_s.
std::optional<std::vector<std::string>> ask_for_settings(const Options& options);

}  // namespace gossamer
