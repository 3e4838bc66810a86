#include "client/state/saved_states.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "client/trainers/rules/training_rules.h"
#include "compression/compressor.h"
#include "core/logging.h"
#include "core/settings/course.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

// Checkpoint sections: the clients that have trained (ClientStates::save()), and all clients of a rank.
constexpr const char* kWorkedSection = "clients";
constexpr const char* kResidentSection = "resident clients";

std::filesystem::path rank_states_path(const std::filesystem::path& folder, Round round, ClientId first) {
  return client_checkpoint_path(folder, round, "of-" + std::to_string(first));
}

void restore_missing_states(const CheckpointReader& file, const Options& options,
                            const ParameterLayout& layout, std::set<ClientId>& missing,
                            ClientStates& states) {
  if (!file.has(kWorkedSection)) return;
  const auto covered = file.array<ClientId>(file.has(kResidentSection) ? kResidentSection : kWorkedSection);
  if (std::ranges::none_of(covered, [&](ClientId client) { return missing.contains(client); })) return;
  ClientStates stored;
  stored.load(file, options, layout);
  for (const ClientId client : covered) {
    if (missing.erase(client) > 0) states.put(client, std::move(stored.borrow(client)));
  }
}

}  // namespace

bool clients_keep_state(const Options& options) {
  return trainer_keeps_state(options) || keeps_state(options) || has_replaced_compressor(options);
}

void save_rank_states(const std::filesystem::path& folder, Round round, std::span<const ClientId> clients,
                      const ClientStates& states) {
  CheckpointWriter writer;
  writer.add_array(kResidentSection, clients);
  states.save(writer);
  writer.commit(rank_states_path(folder, round, clients.front()));
}

std::vector<ClientId> restore_states(const Options& options, const ParameterLayout& layout,
                                     const std::filesystem::path& folder, Round round,
                                     std::span<const ClientId> clients, ClientStates& states) {
  if (clients.empty()) return {};
  std::set<ClientId> missing(clients.begin(), clients.end());
  if (std::filesystem::exists(checkpoint_path(folder, round))) {
    const CheckpointReader all(checkpoint_path(folder, round));
    restore_missing_states(all, options, layout, missing, states);
    if (all.has(kWorkedSection)) return {};
  }
  std::vector<std::filesystem::path> files = client_checkpoint_files(folder, round);
  // Reads this rank's own file first: with as many ranks as before, it is the only one needed.
  const auto own = std::ranges::find(files, rank_states_path(folder, round, clients.front()));
  if (own != files.end()) std::iter_swap(files.begin(), own);
  for (const std::filesystem::path& file : files) {
    if (!missing.empty()) restore_missing_states(CheckpointReader(file), options, layout, missing, states);
  }
  return {missing.begin(), missing.end()};
}

std::vector<ClientId> load_all_states(const Options& options, const ParameterLayout& layout,
                                      const CheckpointReader& checkpoint, const std::filesystem::path& folder,
                                      Round round, ClientStates& states) {
  if (checkpoint.has(kWorkedSection)) {
    states.load(checkpoint, options, layout);
    return checkpoint.array<ClientId>(kWorkedSection) | std::ranges::to<std::vector>();
  }
  if (client_checkpoint_files(folder, round).empty()) return {};
  auto clients =
      std::views::iota(ClientId{0}, options.integer("data.clients")) | std::ranges::to<std::vector>();
  const std::vector<ClientId> missing = restore_states(options, layout, folder, round, clients, states);
  if (!missing.empty()) warn_of_lost_states(options, missing.front(), missing.size() - 1);
  return clients;
}

void restore_simulated_states(const Options& options, const ParameterLayout& layout,
                              const CheckpointReader& checkpoint, const std::filesystem::path& folder,
                              Round round, ClientStates& states) {
  if (load_all_states(options, layout, checkpoint, folder, round, states).empty() &&
      !checkpoint.has(kWorkedSection))
    warn_of_lost_states(options, 0, static_cast<std::size_t>(options.integer("data.clients")) - 1);
}

void warn_of_lost_states(const Options& options, ClientId client, std::size_t others) {
  const std::string who = "client " + std::to_string(client) +
                          (others > 0 ? " and " + std::to_string(others) + " more start" : " starts");
  const std::string& folder = options.text("client.state_dir");
  log_warning(who +
              " with an empty state in a run that has begun; any earlier state (of the algorithm, the "
              "optimizer, personal layers or compression) is lost, which changes the result; " +
              (folder.empty() || !options.given("client.state_dir")
                   ? "a site finds its state by its client.id, data.path and GOSSAMER_STATE"
                   : "client.state_dir = " + folder + " has no file of it"));
}

}  // namespace gossamer
