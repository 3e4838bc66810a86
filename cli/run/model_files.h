#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "cli/federation.h"
#include "models/files/described_model.h"

// The model files that a run leaves (docs/model_file.md).
namespace gossamer {

// Returns whether each process standardizes by its own examples, and not by a given or agreed scale.
bool measures_own_scale(const Options& options);

// Describes the model of the run, or that of one of its clients, but not its weights.
ModelDescription describe_model(const Federation& federation, std::optional<ClientId> client = std::nullopt);
// Removes the statistics that a private run's file must not have, and adds the privacy guarantee.
ModelDescription for_release(const Federation& federation, ModelDescription description, SpentEpsilons spent);
// Logs how a file that lacks a scale or fill values can be used.
void announce_lacks(const ModelDescription& description, const std::filesystem::path& file);

// Writes a model version to `path`, which ends with .pt, and to .safetensors beside it. Throws RunError.
void save_run_model(Federation& federation, const Parameters& version, const std::filesystem::path& path,
                    SpentEpsilons spent);

// Writes a client's model to `path`, and a TorchScript module beside it as .pt. `personal` has its personal
// layers, if it has trained some. `model` is a replica. Throws RunError.
void save_client_model(const Federation& federation, Model& model, const FinalModel& final_model,
                       ClientId client, const std::optional<FloatBuffer>& personal,
                       const std::filesystem::path& path);

// Returns whether a simulation or MPI job writes a model per client. May log why not, if `tells_why_not`.
bool writes_client_models(const Federation& federation, const ParameterLayout& layout, bool tells_why_not);
using PersonalLayersOfClient = std::function<std::optional<FloatBuffer>(ClientId)>;
// Writes the models of `clients` into the run's folder, or into client.state_dir. Throws RunError.
void save_client_models(const Federation& federation, Model& model, const RunResult& result,
                        std::span<const ClientId> clients, const PersonalLayersOfClient& personal_of);

}  // namespace gossamer
