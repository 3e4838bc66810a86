#include "engine/serve.h"

#include <algorithm>
#include <utility>

#include "comms/codec.h"
#include "comms/joining/describing.h"
#include "comms/topologies/topology.h"
#include "comms/zmq/zmq_hub.h"
#include "compression/shrunk.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/tensors/narrow_form.h"
#include "engine/coordinators.h"
#include "engine/defaults/defaults.h"
#include "engine/finished_run.h"
#include "engine/fleet/disk_space.h"
#include "engine/fleet/emulated_network.h"
#include "engine/fleet/second_link.h"
#include "engine/fleet/security.h"
#include "engine/settings/adoption.h"
#include "engine/settings/limits.h"
#include "engine/site/hashes.h"
#include "engine/site/notice_listener.h"
#include "engine/site/notices.h"
#include "engine/site/site.h"
#include "peers/coordinator/meeting_point.h"
#include "server/copies/holder_process.h"
#include "server/copies/replicated_shards.h"
#include "server/driver/intervals.h"
#include "server/driver/transport_driver.h"
#include "server/driver/update_store.h"
#include "server/journal/journal.h"
#include "server/shards/shard_process.h"
#include "server/shards/sharded_coordinator.h"
#include "server/tree/parent_link.h"

namespace gossamer {
namespace {

// Returns the journal's digest. It is inverted for methods whose updates earlier versions encoded
// differently, since their journals would replay as rounds without an update.
std::uint64_t journal_digest(const Options& options, std::uint64_t first_digest) {
  const std::string& up = options.text("compression.up");
  const auto is_shrunk = [&](const char* method) {
    return (up == method || compresses_with(options, UpdateMethod::automatic)) &&
           is_shrunk_for_feedback(method, options);
  };
  const bool is_newer = has_secure_aggregation(options) || is_shrunk("terngrad") || is_shrunk("qsgd");
  // Add the number of sites if it has changed, since the journal's events would then replay with other
  // cohorts.
  const std::int64_t sites = options.integer("data.first_clients") > 0 ? options.integer("data.clients") : 0;
  return (is_newer ? ~first_digest : first_digest) + static_cast<std::uint64_t>(sites);
}

constexpr std::chrono::seconds kShutdownWait{20};  // how long the run's end waits for clients that hang
// How long other shards wait after a stop. By then shard 0 has saved its copy of their ranges.
constexpr std::chrono::seconds kShardGrace{kShutdownWait + std::chrono::seconds{10}};

ZmqServerSettings listener_settings(const RunSetup& setup, const std::shared_ptr<UpdateStore>& store) {
  ZmqServerSettings settings;
  settings.listen = setup.options.text("server.listen");
  settings.insecure = setup.options.flag("security.insecure");
  settings.keys = server_keys(setup.options);
  settings.tls = tls_files(setup.options);
  settings.limits = zmq_limits(setup);
  // A coordinator that the host supplies expects its updates in memory, not in the store.
  if (!setup.coordinator)
    settings.place = [store](const FrameHeader& header) { return store->place(header); };
  return settings;
}

// Returns the settings of the connection to the parent in a tree, or to shard 0.
ZmqClientSettings parent_link_settings(const RunSetup& setup) {
  ZmqClientSettings settings;
  settings.connect = setup.options.text("server.connect");
  settings.keys = keys_between_servers(setup.options);
  settings.tls = tls_files(setup.options);
  settings.limits = zmq_limits(setup);
  return settings;
}

std::unique_ptr<Transport> listen_for_children(const RunSetup& setup, std::int64_t children,
                                               const std::shared_ptr<UpdateStore>& store) {
  raise_open_file_limit(children);
  return at_a_distance(setup.options, make_zmq_server(listener_settings(setup, store)));
}

// Wraps the listener to serve the run's description and sites' notices. Aggregators have no `folder`.
std::unique_ptr<Transport> with_site_services(const RunSetup& setup, std::unique_ptr<Transport> listener,
                                              const RunFolder& folder, const std::string& run_id) {
  RunDescription run = describe_run(setup.options, *setup.initial->layout, max_payload_bytes(setup));
  run.keys[kStartIdKey] = random_id();
  run.keys[kRunIdKey] = run_id;
  listener = with_site_notices(std::move(listener), folder, folder.path().empty() ? "" : run_id,
                               setup.options.integer("data.clients"));
  return describing(setup.listener ? setup.listener(std::move(listener)) : std::move(listener), run);
}

bool wants_final_model_sent(const Options& options) {
  const std::string& whom = options.text("model.send");
  return whom == "all" ||
         (whom == "sites" && (options.flag("data.own") || !options.text("model.personal").empty()));
}

// Returns the personal layers of model.initial as a frame. They are sent once, since models never carry them.
std::optional<Frame> initial_personal_layers(const RunSetup& setup) {
  if (setup.options.text("model.initial").empty() || setup.options.text("model.personal").empty())
    return std::nullopt;
  FloatBuffer layers;
  for (const TensorSpec& tensor : setup.initial->layout->tensors()) {
    const float* const first = setup.initial->values.data() + tensor.offset;
    if (tensor.personal) layers.insert(layers.end(), first, first + tensor.size);
  }
  return encode_first_layers(setup.options.digest(), SharedFloats::of(std::move(layers)));
}

// Returns the root's outbox for model.send. `model` is set once the run has started.
ModelOutbox root_outbox(const RunSetup& setup, Transport& transport,
                        const std::function<FinalModel()>& model) {
  const auto final_model = [&options = setup.options, &model,
                            layout = setup.initial->layout]() -> std::optional<Frame> {
    if (!wants_final_model_sent(options)) return std::nullopt;
    try {
      if (has_narrow_models(options, layout->tensors()))
        return encode_narrow_final_model(options.digest(), model(), NarrowForm(layout->tensors()));
      return pruning_plan(options).prunes() ? encode_pruned_final_model(options.digest(), model())
                                            : encode_final_model(options.digest(), model());
    } catch (const RunError&) {
      return std::nullopt;  // a shard is lost; saving the model reports that
    }
  };
  return {transport, [layers = initial_personal_layers(setup)] { return layers; }, final_model};
}

// Returns the id under which the sites keep their states; empty after a request to stop.
std::string run_id_of_parent(const RunSetup& setup, ClientId self) {
  ZmqClientSettings settings = parent_link_settings(setup);
  settings.limits = zmq_limits(setup.options, kMostDescriptionBytes);
  settings.limits.resume_timeout = settings.limits.linger = {};
  const auto run =
      ask_for_description(*make_zmq_client(settings),
                          {self, patience(setup.options, "client.server_timeout_s"), setup.stop_requested});
  return run ? run_description_entry(*run, kRunIdKey) : "";
}

void serve_as_aggregator(const RunSetup& setup, const TreePlan& plan, const ServerHooks& watch) {
  const Options& options = setup.options;
  const TreeNode& node = plan.aggregator(options.integer("server.id"));
  const auto store = make_update_store(setup);
  auto listener = listen_for_children(setup, node.children, store);
  log_info("aggregator " + options.raw("server.id") + ": listening on " + listener->endpoint() + " for " +
           std::to_string(node.children) + (node.over_clients ? " clients" : " aggregators"));
  if (watch.listening) watch.listening(listener->endpoint(), {});
  const auto below =
      with_site_services(setup, std::move(listener), RunFolder(""), run_id_of_parent(setup, node.id));
  const auto above = at_a_distance(options, make_zmq_client(parent_link_settings(setup)));
  const auto aggregator = make_edge_aggregator(setup, plan, node);
  aggregator->spill_with(store->spill());
  ModelInbox inbox(*above);
  ModelOutbox outbox(
      *below, [&] { return inbox.first_layers(); }, [&] { return inbox.final_model(); });
  ParentLink parent(options, inbox, *aggregator, node.id, patience(options, "client.server_timeout_s"));
  TransportDriver driver(options, outbox, {},
                         {kShutdownWait, "", nullptr, 0, nullptr, options.flag("server.end_clients")});
  driver.run(*aggregator, parent, setup.stop_requested);
}

void serve_as_shard(const RunSetup& setup, const ServerHooks& watch) {
  const Options& options = setup.options;
  check_reachable("server.listen", options.text("server.listen"), "clients");
  raise_open_file_limit(options.integer("data.clients"));
  auto hub = make_zmq_hub(listener_settings(setup, make_update_store(setup)));
  hub->connect(parent_link_settings(setup));
  const auto transport = at_a_distance(options, std::move(hub));
  log_info("shard " + options.raw("server.id") + ": listening on " + transport->endpoint());
  if (watch.listening) watch.listening(transport->endpoint(), {});
  const auto shard = static_cast<std::size_t>(options.integer("server.id"));
  std::unique_ptr<ShardRole> process;
  if (options.integer("server.replicas") > 0) {
    process = std::make_unique<HolderProcess>(options, *setup.initial, shard, *transport);
  } else {
    process = std::make_unique<ShardProcess>(options, *setup.initial, shard, *transport);
  }
  process->run(transport->endpoint(), patience(options, "client.server_timeout_s"),
               after_grace(setup.stop_requested, kShardGrace));
}

RunResult serve_as_rendezvous(RunSetup& setup, Transport& transport, RunFolder folder) {
  std::function<FinalModel()> model;
  ModelOutbox outbox = root_outbox(setup, transport, model);
  MeetingPoint meeting_point(setup.options, outbox);
  meeting_point.look_into(folder);
  PeerCoordinator coordinator(setup.options, setup.initial);
  Driving driving;
  driving.drive = [&](RunKeeper& keeper) {
    model = [&] { return current_model(coordinator, keeper); };
    return meeting_point.run(coordinator, keeper, setup.stop_requested);
  };
  RunResult result = run_to_end(setup, coordinator, std::move(folder), std::move(driving));
  while (transport.is_sending() && !setup.stop_requested())
    static_cast<void>(transport.receive(Transport::Clock::now() + kDriverPoll));
  return result;
}

// Returns the root's view of replicated shards, or null without server.replicas.
std::shared_ptr<ReplicatedShards> replicated_shards(const RunSetup& setup, Transport& transport) {
  if (setup.options.integer("server.replicas") == 0) return nullptr;
  // Wait longer for late shards by reconnect_max, their longest pause between two attempts to connect.
  const auto latecomers =
      patience(setup.options, "server.client_timeout_s") + ZmqClientSettings{}.reconnect_max;
  return std::make_shared<ReplicatedShards>(setup.options, *setup.initial->layout, transport,
                                            ReplicatedShards::Waits{latecomers, kShutdownWait});
}

// Returns server.start_clients, or 0 if not set. Raises it to cohort.min_size, or the run would end at once.
std::int64_t clients_needed_to_start(const Options& options) {
  const std::int64_t given = options.integer("server.start_clients");
  return given > 0 ? std::max(given, options.integer("cohort.min_size")) : 0;
}

RunResult serve_as_root(RunSetup& setup, Transport& transport, RunFolder folder, StatusBoard* board,
                        UpdateStore& store) {
  const Options& options = setup.options;
  warn_of_little_disk(options, *setup.initial->layout, folder);
  std::function<FinalModel()> model;
  const auto copies = replicated_shards(setup, transport);
  ModelOutbox outbox = root_outbox(setup, copies ? *copies : transport, model);
  const auto shards = copies ? nullptr : make_remote_shards(options, setup.initial, transport, kShutdownWait);
  TransportDriver driver(options, outbox, {},
                         {kShutdownWait, "", shards.get(), clients_needed_to_start(options), board,
                          options.flag("server.end_clients")});
  const std::unique_ptr<Coordinator> coordinator =
      copies ? std::make_unique<ShardedCoordinator>(options, setup.initial, copies)
             : choose_coordinator(setup, {.aggregators_apart = true, .shards = shards});
  coordinator->spill_with(store.spill());
  std::optional<Journal> journal;
  const RunFolder kept = folder;  // keeps the folder locked until the journal is closed
  Driving driving;
  driving.journaled = keeps_journal(options);
  driving.services.saved = [&](Round version) {
    if (journal) journal->rest_on(version);
  };
  // Clients keep the states to which a resumed server may return.
  driving.services.announce = [&](Round version) -> std::uint64_t {
    if (!CheckpointSchedule(options).due(version)) driver.announce_checkpoint(version);
    return 0;
  };
  driving.drive = [&](RunKeeper& keeper) {
    model = [&] { return current_model(*coordinator, keeper); };
    if (keeps_journal(options))
      journal.emplace(kept.journal(), journal_digest(options, keeper.first_digest()), coordinator->version(),
                      keeper.ledger_bytes(), options.integer("server.shards"));
    if (journal && !setup.coordinator) journal->leave_updates_on_disk();
    const auto drive = [&] {
      return driver.run(*coordinator, keeper, setup.stop_requested, journal ? &*journal : nullptr);
    };
    std::string stopped_by = copies ? copies->run(*journal, keeper, setup.stop_requested, drive) : drive();
    store.shrink();
    return stopped_by;
  };
  RunResult result = run_to_end(setup, *coordinator, std::move(folder), std::move(driving));
  if (journal && result.summary.stopped_by != "signal") {
    journal->end();
  } else if (journal && journal->ledger_origin()) {
    log_warning(kept.journal().string() +
                " has updates without noise, for run.resume; delete it before you share the folder");
  }
  return result;
}

std::string awaited_members_text(const Options& options, const TreePlan* tree) {
  if (tree != nullptr) return std::to_string(tree->root().children) + " aggregators";
  const std::int64_t shards = options.integer("server.shards");
  return std::to_string(options.integer("data.clients")) + " clients" +
         (shards > 1 ? " and " + std::to_string(shards - 1) + " other shards" : "");
}

}  // namespace

std::optional<RunResult> serve(RunSetup& setup, const ServerHooks& watch) {
  const Options& options = setup.options;
  const BlockReuse reuse;
  const auto tree = topologies().make(options)->tree_plan(options.integer("data.clients"));
  if (tree && options.integer("server.id") >= 0) {
    serve_as_aggregator(setup, *tree, watch);
    return std::nullopt;
  }
  if (options.integer("server.shards") > 1 && options.integer("server.id") > 0) {
    serve_as_shard(setup, watch);
    return std::nullopt;
  }
  if (evaluates_at_server(options) && !setup.evaluate)
    throw ConfigError("server.evaluate = server: this server has neither a module nor data; use never");
  static_cast<void>(second_server_link(options));  // validates its keys before a folder is made
  const auto store = make_update_store(setup);
  allow_changed_client_count(setup.options, RunsIn::zmq);
  auto listener = listen_for_children(setup, options.integer("data.clients"), store);
  RunFolder folder = RunFolder::create(options);
  // The clients of a finished run may have ended with it.
  if (summary_of_repeated_run(options, folder)) {
    setup.stop_requested = [stop = setup.stop_requested,
                            end = Transport::Clock::now() + patience(options, "server.client_timeout_s")] {
      return stop() || Transport::Clock::now() >= end;
    };
  }
  const auto transport = with_site_services(setup, std::move(listener), folder, read_or_make_run_id(folder));
  store->use_folder(folder.path());
  log_info("listening on " + transport->endpoint() + " for " + awaited_members_text(options, tree.get()));
  if (watch.listening) watch.listening(transport->endpoint(), folder.path());
  if (are_peers(options)) return serve_as_rendezvous(setup, *transport, std::move(folder));
  return serve_as_root(setup, *transport, std::move(folder), watch.board, *store);
}

}  // namespace gossamer
