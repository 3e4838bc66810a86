#pragma once

#include <filesystem>
#include <functional>
#include <string>

#include "comms/messages/final_model.h"
#include "core/versioned_model.h"
#include "engine/run_setup.h"
#include "server/keeper/run_keeper.h"

namespace gossamer {

// The part of a run that differs between a simulation, mpirun and a fleet.
struct Driving {
  std::string clock = "wall";  // or "virtual"
  // Trains, and returns the reason for the end.
  std::function<std::string(RunKeeper&)> drive;
  // The caller sets save_clients, recorded, saved, spilled_bytes and its clients' checkpoint_bytes. The other
  // services come from the RunSetup.
  RunServices services;
  std::function<void(const CheckpointReader&)> restore_clients;  // empty if this process holds no clients
  std::function<std::int64_t(ClientId)> examples_of_peers;       // empty with a server
  bool journaled = false;                                        // see RunKeeper::resume()
};

struct RunResult {
  RunSummary summary;
  FinalModel model;
  std::filesystem::path folder;
  bool has_client_states = true;  // false if a finished run is repeated without its last checkpoint
  bool is_repeated = false;
};

// Runs any kind of training: resumes `subject`, drives it to its end, and writes the results into the folder.
// Releases `setup.initial`. If the run fails, it writes the results so far and throws the RunError.
// A finished run is driven only to tell the other processes of its end, and keeps its results.
RunResult run_to_end(RunSetup& setup, VersionedModel& subject, RunFolder folder, Driving driving);

// Returns the newest model and the epsilon spent on it. Throws like VersionedModel::model().
FinalModel current_model(const VersionedModel& subject, RunKeeper& keeper);

}  // namespace gossamer
