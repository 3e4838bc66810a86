// gossamer client: one client of a ZeroMQ server. Connects outwards only.
#include <utility>

#include "cli/commands.h"
#include "cli/emulated_network.h"
#include "cli/federation.h"
#include "cli/many_clients.h"
#include "cli/peers.h"
#include "cli/security.h"
#include "cli/site_model.h"
#include "cli/standby.h"
#include "cli/zmq_limits.h"
#include "client/datasets/classes_needed.h"
#include "client/device.h"
#include "client/participant.h"
#include "comms/zmq_hub.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

void check_standby(const CommandLine& line, const Options& options) {
  const auto refuse_if = [](bool applies, const std::string& what) {
    if (applies) throw ConfigError("client.standby = true: not possible with " + what + "; leave it out");
  };
  refuse_if(!line.next.empty(), "several configurations");
  refuse_if(are_peers(options), "topology.name = " + options.text("topology.name"));
  refuse_if(options.integer("server.shards") > 1, "server.shards = " + options.raw("server.shards"));
  refuse_if(options.text("sync.pull") == "on_request", "sync.pull = on_request, which has work at once");
  refuse_if(line.standby == nullptr, "a program that links libtorch");
}

// The connection of a client that has waited on standby, once.
std::optional<Wakeup> take_wakeup(const CommandLine& line) {
  if (line.standby == nullptr || !line.standby->wakeup || !line.standby->wakeup->transport)
    return std::nullopt;
  return std::move(line.standby->wakeup);
}

// A site without client.id asks for the number under which it has kept its state.
ClientId id_to_ask_for(const Options& options, bool by_its_state) {
  if (const std::int64_t id = options.integer("client.id"); id >= 0) return id;
  const std::string& folder = options.text("client.state_dir");
  if (folder.empty() || !by_its_state || options.integer("client.processes") > 1) return kUnassignedClient;
  const std::vector<ClientId> stored = StateFolder(options, folder).clients();
  if (stored.size() == 1) return stored.front();
  if (stored.size() > 1 && options.flag("data.own"))
    log_warning("client.state_dir = " + folder + " has the states of " + std::to_string(stored.size()) +
                " clients, so this site may go on with another one's; give client.id");
  return kUnassignedClient;
}

int run_with(const CommandLine& line, bool by_its_state) {
  std::optional<Wakeup> wakeup = take_wakeup(line);
  if (wakeup) set_up_logging(kErrorsOnly, false);  // the warnings were logged before the wait
  Federation federation(line);
  // Among several clients only the first has logged the warnings that hold for all.
  set_up_logging(line.verbosity, line.options.flag("run.timestamps"));
  if (line.options.flag("client.standby")) check_standby(line, federation.options);
  if (line.dry_run) return print_plan(federation);
  const Options& options = federation.options;
  const std::int64_t id = options.integer("client.id");

  if (id < 0 && options.text("topology.name") == "tree") {
    throw ConfigError(
        "client.id = -1: with topology.name = tree the id says which aggregator is a client's; give one");
  }

  check_model_out(options);
  const ClientId client = wakeup ? wakeup->client : id_to_ask_for(options, by_its_state);
  ZmqClientSettings settings;
  settings.connect = options.text("server.connect");
  settings.keys = client_keys(options);
  settings.limits = zmq_limits(federation);
  const auto timeout = std::chrono::ceil<std::chrono::seconds>(patience(options, "client.server_timeout_s"));
  if (options.flag("client.standby") && !line.standby->wakeup) {
    Participant participant(options, *federation.data, std::move(federation.model));
    enter_standby({settings, client, participant.hello_of(client), timeout, line.verbosity,
                   options.flag("run.timestamps")},
                  line.standby->argv);
  }
  const auto serve = [&](Transport& transport, const Participant::Reach& reach) {
    federation.initial.reset();  // the server sends its own
    Participant participant(options, *federation.data, std::move(federation.model));
    participant.ignore_servers_folders();
    ModelInbox inbox(transport);
    if (wakeup) {
      for (const Message& message : wakeup->messages) inbox.note(message);
      participant.take_over(wakeup->attempt, std::move(wakeup->messages));
    }
    const std::string reason = participant.serve(
        inbox, {client}, timeout, [&] { return federation.stop.requested(); }, reach);
    if (reason == "signal") note_stop();
    if (participant.is_out()) throw RunError("this client is out of the run");
    const ClientId own = client != kUnassignedClient ? client : participant.assigned_id();
    if (reason != "signal")
      keep_final_model(federation, participant.model(), inbox, own, participant.personal_layers(own));
    return 0;
  };
  if (options.integer("server.shards") > 1) {
    auto hub = make_zmq_hub();
    ZmqHub& connections = *hub;
    connections.connect(settings);
    const auto transport = at_a_distance(options, std::move(hub));
    return serve(*transport, [&](ClientId, const std::vector<std::string>& shards) {
      for (std::size_t s = 1; s < shards.size(); ++s) {
        ZmqClientSettings further = settings;
        further.connect = shards[s];
        connections.connect(further);
      }
    });
  }
  const auto transport =
      at_a_distance(options, wakeup ? std::move(wakeup->transport) : make_zmq_client(settings));
  if (are_peers(options)) {
    if (!options.text("client.state_dir").empty())
      throw ConfigError("client.state_dir = " + options.text("client.state_dir") +
                        ": with topology.name = " + options.text("topology.name") +
                        " the server's checkpoints have what peers keep; leave it out");
    ModelInbox inbox(*transport);
    const int code = run_peer(federation, inbox, client);
    const ClientId own = id < 0 && inbox.final_model() ? inbox.final_model()->header.client : client;
    keep_final_model(federation, *federation.model, inbox, own, std::nullopt);
    return code;
  }
  return serve(*transport, {});
}

// What the server's data has and this site's lacks. Keys that were given here stay; false if nothing changes.
bool take_over(const std::vector<std::string>& settings, Options& options) {
  constexpr std::size_t kMostShown = 200;  // bytes of a value
  std::string taken;
  for (const std::string& setting : settings) {
    const std::string key = setting.substr(0, setting.find('='));
    if ((key != "data.columns" && key != "data.classes") || !options.text(key).empty() || key == setting)
      continue;
    options.set(key, setting.substr(key.size() + 1));
    const std::string& value = options.text(key);
    if (value.empty()) continue;
    taken += (taken.empty() ? "" : ", ") + key + " = " + value.substr(0, kMostShown) +
             (value.size() > kMostShown ? "..." : "");
  }
  if (!taken.empty())
    log_info(
        "this site's data has other columns, categories or classes than the server's, which it takes over: " +
        taken);
  return !taken.empty();
}

int run_client(const CommandLine& line) {
  CommandLine own = line;
  for (bool by_its_state = true;;) {
    try {
      return run_with(own, by_its_state);
    } catch (const ClassesNeeded&) {
      if (!own.options.flag("data.own") || own.dry_run || !own.options.text("data.classes").empty()) throw;
      log_info("this site's data has one class, so it asks the server for the others");
      const auto settings = ask_for_settings(own.options);
      if (!settings) return 0;
      if (!take_over(*settings, own.options)) throw;
    } catch (const RefusedByServer& refusal) {
      if (take_over(refusal.settings(), own.options)) continue;
      const bool is_taken = std::string_view(refusal.what()).ends_with("is taken by another client");
      if (!is_taken || own.options.integer("client.id") >= 0 || !std::exchange(by_its_state, false)) throw;
      log_warning("client.state_dir = " + own.options.text("client.state_dir") +
                  ": another client has the number of its state, so this one begins without it; give each "
                  "site its client.id");
    }
  }
}

}  // namespace

int client_command(const CommandLine& line) {
  const std::int64_t processes = line.options.integer("client.processes");
  if (processes > 1 && line.options.flag("client.standby"))
    throw ConfigError(
        "client.standby = true: several clients of one command share libtorch already; leave it out");
  if (processes == 1 || line.dry_run) return run_client(line);
  if (const std::string& key = line.options.text("security.key_file");
      !key.empty() && !has_key_folder(line.options))
    throw ConfigError("client.processes = " + line.options.raw("client.processes") +
                      ": security.key_file = " + key +
                      " is the key of one client; give the folder with the keys of all");
  use_torch_once();
  return run_clients(line, processes, run_client);
}

int clients_command(const CommandLine& line) {
  CommandLine many = line;
  many.command = "client";
  choose_clients(line.extra.at("ids"), many.options);
  return client_command(many);
}

}  // namespace gossamer
