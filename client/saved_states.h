#pragma once

#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "client/client_states.h"

// The states of clients in a run's checkpoints: in the coordinator's file of a simulation, and in one file
// per rank under mpirun. A run may be resumed in either way, with any number of ranks.
namespace gossamer {

bool clients_keep_state(const Options& options);

// Writes the file of the process that has `clients`, which is not empty. Throws RunError.
void save_rank_states(const std::filesystem::path& folder, Round round, std::span<const ClientId> clients,
                      const ClientStates& states);

// Puts the states of `clients` back, and returns those of them that no file of the round covers. Throws
// FileError.
std::vector<ClientId> restore_states(const std::filesystem::path& folder, Round round,
                                     std::span<const ClientId> clients, ClientStates& states);

// The same for all clients of a simulation, whose coordinator has read `checkpoint`. Warns of lost states.
void restore_simulated_states(const Options& options, const CheckpointReader& checkpoint,
                              const std::filesystem::path& folder, Round round, ClientStates& states);

// Warns that `client` and so many others take part in a run that has begun, without their states.
void warn_of_lost_states(const Options& options, ClientId client, std::size_t others);

}  // namespace gossamer
