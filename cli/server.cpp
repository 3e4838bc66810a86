// gossamer server: coordinates clients that connect over ZeroMQ. Trains nothing itself.

#include "cli/commands.h"
#include "cli/emulated_network.h"
#include "cli/federation.h"
#include "cli/open_files.h"
#include "cli/peers.h"
#include "cli/security.h"
#include "cli/site_model.h"
#include "cli/status_page.h"
#include "cli/status_server.h"
#include "cli/zmq_limits.h"
#include "client/evaluator.h"
#include "comms/topologies/topology.h"
#include "comms/zmq_hub.h"
#include "core/logging.h"
#include "core/tuning.h"
#include "server/evaluating_coordinator.h"
#include "server/shard_process.h"
#include "server/sharded_coordinator.h"
#include "server/transport_driver.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kFarewell{20};  // for clients that hang; others go as soon as they know
// By then shard 0 has saved what it needs of the others.
constexpr std::chrono::seconds kShardGrace{kFarewell + std::chrono::seconds{10}};

ZmqServerSettings listening(const Federation& federation) {
  ZmqServerSettings settings;
  settings.listen = federation.options.text("server.listen");
  settings.insecure = federation.options.flag("security.insecure");
  settings.keys = server_keys(federation.options);
  settings.limits = zmq_limits(federation);
  return settings;
}

// An inner node of a tree below the root: its folder is its parent's affair.
int aggregate(Federation& federation, const TreePlan& plan) {
  const Options& options = federation.options;
  const TreeNode& node = plan.aggregator(options.integer("server.id"));
  allow_connections(node.children);
  const auto below = at_a_distance(options, make_zmq_server(listening(federation)));
  ZmqClientSettings settings;
  settings.connect = options.text("server.connect");
  settings.keys = keys_between_servers(options);
  settings.limits = zmq_limits(federation);
  const auto above = at_a_distance(options, make_zmq_client(settings));
  log_info("aggregator " + options.raw("server.id") + ": listening on " + below->endpoint() + " for " +
           std::to_string(node.children) + (node.over_clients ? " clients" : " aggregators"));
  EdgeAggregator aggregator(options, plan, node, federation.initial);
  ModelInbox inbox(*above);
  ModelOutbox outbox(
      *below, [&] { return inbox.first_layers(); }, [&] { return inbox.final_model(); });
  ParentLink parent(options, inbox, aggregator, node.id, patience(options, "client.server_timeout_s"));
  TransportDriver driver(options, outbox, {},
                         {kFarewell + time_for_final_models(federation), "", nullptr, 0, nullptr,
                          options.flag("server.end_clients")});
  driver.run(aggregator, parent, [&] { return federation.stop.requested(); });
  return 0;
}

// Holds a further range of the model; the first shard's folder and decisions are not its affair.
int hold_shard(Federation& federation, std::int64_t number) {
  const Options& options = federation.options;
  check_reachable("server.listen", options.text("server.listen"), "clients");
  allow_connections(options.integer("data.clients"));
  auto hub = make_zmq_hub(listening(federation));
  ZmqClientSettings settings;
  settings.connect = options.text("server.connect");
  settings.keys = keys_between_servers(options);
  settings.limits = zmq_limits(federation);
  hub->connect(settings);
  const auto transport = at_a_distance(options, std::move(hub));
  log_info("shard " + std::to_string(number) + ": listening on " + transport->endpoint());
  ShardProcess process(options, *federation.initial, static_cast<std::size_t>(number), *transport);
  process.run(transport->endpoint(), patience(options, "client.server_timeout_s"),
              [&] { return federation.stop.requested_since(kShardGrace); });
  return 0;
}

}  // namespace

int server_command(const CommandLine& line) {
  release_large_blocks(1);  // the tensors from which the model is made
  Federation federation(line);
  release_large_blocks(32);  // the smaller ones of an evaluation are kept
  if (line.dry_run) return print_plan(federation);
  const Options& options = federation.options;
  const auto plan = topologies().make(options)->tree_plan(options.integer("data.clients"));
  if (plan && options.integer("server.id") >= 0) return aggregate(federation, *plan);
  if (options.integer("server.shards") > 1 && options.integer("server.id") > 0)
    return hold_shard(federation, options.integer("server.id"));
  allow_connections(options.integer("data.clients"));
  const auto transport = at_a_distance(options, make_zmq_server(listening(federation)));
  RunFolder folder = RunFolder::create(options);
  log_info("listening on " + transport->endpoint() + " for " +
           (plan ? std::to_string(plan->root().children) + " aggregators"
                 : std::to_string(options.integer("data.clients")) + " clients" +
                       (options.integer("server.shards") > 1
                            ? " and " + std::to_string(options.integer("server.shards") - 1) + " other shards"
                            : "")));

  const std::string& status_listen = options.text("server.status_listen");
  if (are_peers(options) && !status_listen.empty())
    throw ConfigError("server.status_listen = " + status_listen +
                      ": with topology.name = " + options.text("topology.name") +
                      " clients answer each other, not the server; leave it out");
  ModelOutbox outbox = outbox_of_root(federation, *transport);
  const std::chrono::seconds farewell = kFarewell + time_for_final_models(federation);
  if (are_peers(options)) {
    const int code = introduce_peers(federation, outbox, std::move(folder));
    static_cast<void>(transport->flush(Transport::Clock::now() + farewell - kFarewell));
    return code;
  }
  Evaluator evaluator(*federation.model, federation.data->test());
  StatusBoard board(options.integer("data.clients"), options.integer("run.rounds"));
  std::optional<StatusServer> page;
  if (!status_listen.empty()) {
    const std::string name = folder.path().filename().string();
    page.emplace(status_listen, options.flag("security.insecure"),
                 [&board, name](std::string_view path) { return status_page(path, name, board.status()); });
    log_info("status: " + page->url());
  }
  const auto shards = make_remote_shards(options, federation.initial, *transport, kFarewell);
  TransportDriver driver(options, outbox, {},
                         {farewell, "", shards.get(), options.integer("server.start_clients"), &board,
                          options.flag("server.end_clients")});
  std::unique_ptr<Coordinator> coordinator;
  if (plan) {
    coordinator = make_node_coordinator(options, *plan, plan->root(), federation.initial);
  } else if (shards) {
    coordinator = std::make_unique<ShardedCoordinator>(options, federation.initial, shards);
  } else {
    coordinator = settling_data(
        federation, with_evaluation(options, make_server_coordinator(options, federation.initial)));
  }
  federation.hand_over();
  Place place;
  place.clock = "wall";
  place.services.evaluate = [&](const Parameters& model) { return evaluator.evaluate(model.values); };
  place.services.recorded = [&](const RoundMetrics& metrics) { board.recorded(metrics); };
  std::optional<Journal> journal;
  const std::filesystem::path journal_file = folder.journal();
  place.services.saved = [&](Round version) {
    if (journal) journal->rest_on(version);
  };
  place.journaled = keeps_journal(options);
  std::string stopped_by;
  place.drive = [&](RunKeeper& keeper, const std::function<bool()>& stop_requested) {
    if (keeps_journal(options))
      journal.emplace(journal_file, options.digest(), coordinator->version(), keeper.ledger_bytes());
    return stopped_by = driver.run(*coordinator, keeper, stop_requested, journal ? &*journal : nullptr);
  };
  const int code = run_federation(federation, *coordinator, std::move(folder), std::move(place));
  if (journal && stopped_by != "signal") journal->end();
  if (journal && stopped_by == "signal" && journal->ledger_origin())
    log_warning(journal_file.string() +
                " has updates without noise, for run.resume; delete it before you share the folder");
  return code;
}

}  // namespace gossamer
