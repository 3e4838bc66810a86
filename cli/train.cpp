// gossamer train, under mpirun: client k lives on rank k mod N; rank 0 coordinates, and trains too unless
// told otherwise. A tree's aggregators live on rank 0, or each on a rank of its own. With server.shards = S
// ranks 1 .. S - 1 hold shards, and the clients live on the others.
#include <algorithm>
#include <array>
#include <iostream>
#include <map>
#include <optional>
#include <thread>

#include "cli/added/chosen_additions.h"
#include "cli/commands.h"
#include "cli/failure.h"
#include "cli/federation.h"
#include "cli/peers.h"
#include "cli/run/dry_run.h"
#include "cli/run/job_log.h"
#include "cli/run/model_files.h"
#include "cli/stages/pipelines.h"
#include "cli/stages/split_run.h"
#include "gpu/libtorch/device.h"
#include "client/evaluator.h"
#include "client/participant.h"
#include "client/state/saved_states.h"
#include "client/trainers/federated_model.h"
#include "comms/mpi/mpi_broadcast.h"
#include "comms/mpi/mpi_transport.h"
#include "comms/mpi/mpi_watch.h"
#include "comms/split_transport.h"
#include "comms/topologies/topology.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/errors/run_ended.h"
#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/course.h"
#include "core/settings/run_kind.h"
#include "engine/coordinators.h"
#include "engine/defaults/defaults.h"
#include "engine/fleet/emulated_network.h"
#include "engine/settings/limits.h"
#include "server/driver/stall_watch.h"
#include "server/driver/transport_driver.h"
#include "server/driver/update_store.h"
#include "server/shards/shard_process.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kHeadStart{2};
constexpr std::chrono::minutes kLastWords{2};  // for rank 0 to save what there is of a run that has failed
constexpr std::chrono::seconds kGrace{5};
constexpr std::chrono::seconds kRankPatience = std::chrono::hours(24 * 365);  // mpirun watches over the ranks

// Who lives on which rank: shards and aggregators, which train nothing, and the clients on the others.
class Seats {
 public:
  Seats(const Options& options, int world_size) : clients_(options.integer("data.clients")) {
    const bool apart = options.flag("train.aggregator_ranks");
    if (apart) plan_ = topologies().make(options)->tree_plan(clients_);
    if (apart && !plan_)
      throw ConfigError(
          "train.aggregator_ranks = true: only with topology.name = tree are there aggregators");
    shards_ = static_cast<int>(options.integer("server.shards"));
    const int served = plan_ ? 1 + static_cast<int>(plan_->aggregators()) : shards_;
    if (options.flag("train.coordinator_trains") && !plan_) trainers_.push_back(0);
    for (Rank rank = served; rank < world_size; ++rank) trainers_.push_back(rank);
    const int fewest = served + (trainers_.empty() ? 1 : 0);
    if (world_size >= fewest && !trainers_.empty()) return;
    const std::string ranks = "; start at least " + std::to_string(fewest) + " with mpirun -n";
    if (plan_)
      throw ConfigError("train.aggregator_ranks = true: a root, " + std::to_string(plan_->aggregators()) +
                        " aggregators and clients need more than " + std::to_string(world_size) + " ranks" +
                        ranks);
    if (shards_ > 1)
      throw ConfigError("server.shards = " + std::to_string(shards_) +
                        ": a rank for each, and one that trains" + ranks);
    throw ConfigError(
        "train.coordinator_trains = false: with one rank nobody would train; start more with mpirun -n");
  }

  // Where aggregators have ranks of their own; null: they live on rank 0, or there are none.
  const TreePlan* plan() const noexcept { return plan_.get(); }
  // The rank of an aggregator, or of the root.
  Rank of_node(ClientId id) const {
    return id == TreePlan::kRoot ? 0 : 1 + static_cast<Rank>(id - plan_->clients());
  }
  std::optional<TreeNode> node_on(Rank rank) const {
    if (!plan_ || rank < 1 || rank > plan_->aggregators()) return std::nullopt;
    return plan_->aggregator(rank - 1);
  }
  std::uint64_t ranks_with_clients() const { return std::min(std::ssize(trainers_), clients_); }
  bool is_shard(Rank rank) const noexcept { return rank > 0 && rank < shards_; }
  std::vector<ClientId> clients_on(Rank rank) const {
    std::vector<ClientId> clients;
    const auto place = std::ranges::find(trainers_, rank);
    if (place == trainers_.end()) return clients;
    for (ClientId client = place - trainers_.begin(); client < clients_; client += std::ssize(trainers_))
      clients.push_back(client);
    return clients;
  }

 private:
  std::int64_t clients_;
  int shards_;
  std::unique_ptr<TreePlan> plan_;
  std::vector<Rank> trainers_;
};

bool checkpoints_hold_states(const Options& options) {
  return clients_keep_state(options) && options.text("client.state_dir").empty() &&
         (!has_aggregator_tree(options) || can_resume_tree(options));
}

// The personal layers of a rank's clients, beyond the life of its transport. Not set if nobody wants them.
using KeptLayers = std::optional<std::map<ClientId, std::optional<FloatBuffer>>>;

void keep_layers(Participant& participant, const std::vector<ClientId>& clients, KeptLayers& kept) {
  if (!kept) return;
  for (const ClientId client : clients) (*kept)[client] = participant.personal_layers(client);
}

// Rank 0 gives the final model and its folder to all ranks, and each writes the models of its clients.
void save_models_of_rank(Federation& federation, const MpiSession& session, RunResult result,
                         const std::map<ClientId, std::optional<FloatBuffer>>& layers) {
  const auto model = make_federated_model(federation.options, federation.data->shape());
  const auto share = [&](auto& values) {
    broadcast_bytes(session, std::as_writable_bytes(std::span(values)));
  };
  FloatBuffer values(model->layout()->size());
  std::string folder;
  std::array<double, 5> head{};  // the length of the folder's name, each epsilon or -1, and two flags
  if (session.rank() == 0) {
    std::ranges::copy(result.model.values.values, values.begin());
    folder = result.folder.string();
    head = {static_cast<double>(folder.size()), result.model.epsilon.value_or(-1),
            result.model.epsilon_outsiders.value_or(-1), result.has_client_states ? 1.0 : 0.0,
            result.is_repeated ? 1.0 : 0.0};
  }
  share(head);
  folder.resize(static_cast<std::size_t>(head[0]));
  share(folder);
  share(values);
  result.model = FinalModel{SharedFloats::of(std::move(values))};
  if (head[1] >= 0) result.model.epsilon = head[1];
  if (head[2] >= 0) result.model.epsilon_outsiders = head[2];
  result.folder = folder;
  result.has_client_states = head[3] > 0;
  result.is_repeated = head[4] > 0;
  std::vector<ClientId> clients;
  clients.reserve(layers.size());
  for (const auto& entry : layers) clients.push_back(entry.first);
  save_client_models(federation, *model, result, clients, [&](ClientId client) { return layers.at(client); });
}

RunResult coordinate(Federation& federation, Transport& transport, const Seats& seats, KeptLayers& kept) {
  const Options& options = federation.options;
  Participant participant(options, *federation.data);
  RunFolder folder = RunFolder::create(options);
  Evaluator evaluator(participant.model(), federation.data->test(), evaluation_device(options));

  LocalClients local{
      seats.clients_on(0), [&](const Parcel& models) { return participant.answer(models); }, {}};
  if (options.text("sync.pull") == "on_request")
    local.go_on = [&](const FrameHeader& model) { participant.go_on(model); };
  if ((local.waits = waits_of_devices(options, federation.examples_of_clients()))) {
    participant.keep_earlier_states();
    local.take_back = std::bind_front(&Participant::take_back, &participant);
  }
  const auto shards = make_remote_shards(options, federation.initial, transport, std::nullopt);
  const std::string checkpoints =
      checkpoints_hold_states(options) ? std::filesystem::absolute(folder.checkpoint_dir()).string() : "";
  TransportDriverSettings settings{std::nullopt, checkpoints, shards.get()};
  settings.board = federation.board();
  const auto store = settings.store = make_update_store(federation);
  store->use_folder(folder.path());
  TransportDriver driver(options, transport, std::move(local), std::move(settings));
  const auto coordinator =
      choose_coordinator(federation, {.aggregators_apart = seats.plan() != nullptr, .shards = shards});
  coordinator->spill_with(store->spill());
  federation.evaluate_by([&](const Parameters& model) { return evaluator.evaluate(model.values); });
  const std::vector<ClientId> own = seats.clients_on(0);
  Driving driving;
  if (!checkpoints.empty())
    driving.services.save_clients = [&](CheckpointWriter&) {
      participant.save_states(coordinator->version(), own);
    };
  const bool has_state_dir = clients_keep_state(options) && !options.text("client.state_dir").empty();
  driving.services.announce = [&](Round version) -> std::uint64_t {
    // The driver has waited for the files of a scheduled checkpoint.
    const bool needs_files = !checkpoints.empty() && !CheckpointSchedule(options).due(version);
    if (needs_files || has_state_dir) driver.announce_checkpoint(version);
    if (has_state_dir) participant.save_states(version, own);
    return needs_files ? seats.ranks_with_clients() : 0;
  };
  driving.drive = [&](RunKeeper& keeper) {
    participant.resume(coordinator->version(), own, checkpoints);
    std::string stopped_by = driver.run(*coordinator, keeper, federation.stop_requested);
    store->shrink();
    return stopped_by;
  };
  RunResult result = run_to_end(federation, *coordinator, std::move(folder), std::move(driving));
  federation.report(result);
  keep_layers(participant, own, kept);
  return result;
}

void follow(Federation& federation, std::unique_ptr<Transport> transport, const Seats& seats, Rank rank,
            KeptLayers& kept) {
  const Options& options = federation.options;
  const TreePlan* plan = seats.plan();
  SplitTransport sides;
  if (plan != nullptr) {
    sides = split_transport(std::move(transport),
                            [&](ClientId client) { return seats.of_node(plan->parent_of(client)); });
  }
  Transport& above = plan != nullptr ? *sides.above : *transport;
  // mpirun passes a signal on to every rank. Rank 0 then ends the run for all of them; a rank that left first
  // would be one that it lost.
  const auto stop_requested = after_grace(federation.stop_requested, kGrace);
  if (seats.is_shard(rank)) {
    ShardProcess process(options, *federation.initial, static_cast<std::size_t>(rank), *transport);
    process.run("", kRankPatience, stop_requested);
  } else if (const auto node = seats.node_on(rank)) {
    const auto aggregator = make_edge_aggregator(federation, *plan, *node);
    ParentLink parent(options, above, *aggregator, node->id, kRankPatience);
    TransportDriverSettings settings{std::nullopt, ""};
    settings.store = make_update_store(federation);
    TransportDriver driver(options, *sides.below, {}, std::move(settings));
    driver.run(*aggregator, parent, stop_requested);
  } else if (const auto clients = seats.clients_on(rank); !clients.empty()) {
    federation.initial.reset();
    federation.model.reset();
    Participant participant(options, *federation.data);
    participant.wait_like(waits_of_devices(options, federation.examples_of_clients()));
    participant.serve(above, clients, kRankPatience, stop_requested);
    keep_layers(participant, clients, kept);
  } else {
    // Nobody would tell it of the end.
    log_warning("rank " + std::to_string(rank) + " has no clients: there are more ranks than clients");
  }
}

bool is_as_at_first_rank(std::uint64_t own, const MpiSession& session) {
  std::uint64_t first = own;
  broadcast_bytes(session, std::as_writable_bytes(std::span(&first, 1)));
  return first == own;
}

// Two executables may have different defaults.
void check_same_additions(const Options& options, const MpiSession& session) {
  std::string own = chosen_additions(options);
  for (const auto& [key, value] : options.app()) own += (own.empty() ? "" : ", ") + key + " = " + value;
  if (!is_as_at_first_rank(checksum_of(own), session))
    throw ConfigError("has " + (own.empty() ? "only built-in methods" : own) +
                      ", unlike rank 0; start one executable with the same settings on all ranks");
}

// A rank learns from the run's folder which changes earlier calls have made.
void check_same_course(const Options& options, const MpiSession& session) {
  std::string own = options.raw(kReplacedCompressorKey);
  for (const OptionSpec& spec : options.schema().specs()) {
    if (course_part_of(spec.key) && options.applies(spec)) own += '\n' + options.raw(spec.key);
  }
  if (!is_as_at_first_rank(checksum_of(own), session))
    throw ConfigError(
        "run.resume = true: this rank has another rate, schedule, batch, round or compressor than rank 0; all "
        "ranks need to see the run's folder");
}

// Ranks divide one data set, so most rows of a rank's own file would be left out.
void check_same_data(const Federation& federation, const MpiSession& session) {
  if (is_as_at_first_rank(federation.data->source().checksum.value_or(0), session)) return;
  if (!federation.options.flag("data.own"))
    throw ConfigError("data.dataset = " + federation.options.text("data.dataset") +
                      ": this rank has other examples than rank 0; all need the same, in one order");
  throw ConfigError(
      "data.own = true: the ranks of mpirun share one data set, but this one has other data than rank 0; "
      "clients with files of their own are started with gossamer client");
}

int run_rank(CommandLine line, MpiSession& session) {
  const Seconds limit = line.options.real("train.stuck_timeout_s");
  session.watch().set_limit(limit, false);
  check_same_additions(line.options, session);
  std::optional<Federation> made;
  log_once_per_job(session, [&] {
    for (const std::string& warning : line.warnings) log_warning(warning);
    const bool has_sites = !line.options.text("data.partition_file").empty() ||
                           (line.options.flag("data.own") && line.options.given("data.dataset") && has_natural_clients(line.options));
    fit_peers_to_ranks(line.options, session.world_size(), has_sites);
    made.emplace(line);
  });
  Federation& federation = *made;
  if (line.dry_run) return session.rank() == 0 ? print_plan(federation) : 0;
  if (federation.options.flag("run.resume")) check_same_course(federation.options, session);
  if (federation.options.flag("data.own") || is_added(federation.options, "data.dataset"))
    check_same_data(federation, session);
  if (is_pipelined(federation.options)) {
    train_stages(federation, session);
    return 0;
  }
  if (is_split_learning(federation.options)) {
    train_split(federation, session);
    return 0;
  }
  if (are_peers(federation.options)) {
    train_peers(federation, session);
    return 0;
  }
  session.watch().set_limit(limit, session.rank() == 0 && avoids_stalled_ranks(federation.options));
  const Seats seats(federation.options, session.world_size());
  auto transport =
      at_a_distance(federation.options, make_mpi_transport(session, max_payload_bytes(federation)));
  KeptLayers kept;
  if (writes_client_models(federation, *federation.initial->layout, session.rank() == 0)) kept.emplace();
  RunResult result;
  if (session.rank() == 0) {
    result = coordinate(federation, *transport, seats, kept);
  } else {
    follow(federation, std::move(transport), seats, session.rank(), kept);
  }
  transport.reset();  // all ranks do that together
  if (kept) save_models_of_rank(federation, session, std::move(result), *kept);
  return 0;
}

}  // namespace

// A rank that fails takes the job down with it, so it says why before that. Most faults are found by every
// rank, or rank 0 hears of them: it says it, and the others give it the time to.
int train_command(const CommandLine& line) {
  block_stop_signals();  // MPI's threads inherit that; one that takes a signal ends the rank
  MpiSession session;
  const auto fail = [&](const std::string& what, int exit_code, std::chrono::seconds head_start) {
    if (session.rank() != 0) std::this_thread::sleep_for(head_start);
    const std::string who = session.rank() == 0 ? "" : "rank " + std::to_string(session.rank()) + ": ";
    std::cerr << "gossamer: " + who + what + "\n" << std::flush;
    session.abort(exit_code);
  };
  try {
    return run_within_memory([&](const CommandLine& own) { return run_rank(own, session); }, line);
  } catch (const RunEnded& error) {
    fail(failed_exit_of(error).line, error.exit_code(), kLastWords);
  } catch (const std::exception& error) {
    const FailedExit failure = failed_exit_of(error);
    fail(failure.line, failure.exit_code, kHeadStart);
  }
  return 3;
}

}  // namespace gossamer
