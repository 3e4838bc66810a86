// gossamer client: one client of a ZeroMQ server. Connects outwards only.
#include <ATen/Parallel.h>
#include <ATen/core/grad_mode.h>
#include <ATen/ops/conv2d.h>
#include <ATen/ops/mm.h>
#include <ATen/ops/ones.h>

#include <utility>

#include "cli/commands.h"
#include "cli/federation.h"
#include "cli/fleet/many_clients.h"
#include "cli/fleet/site_model.h"
#include "cli/fleet/site_setup.h"
#include "cli/fleet/standby.h"
#include "cli/peers.h"
#include "cli/run/dry_run.h"
#include "cli/stages/pipelines.h"
#include "cli/stages/split_run.h"
#include "client/participant.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "engine/fleet/emulated_network.h"
#include "engine/fleet/security.h"
#include "engine/fleet/server_connection.h"
#include "engine/settings/adoption.h"
#include "engine/settings/limits.h"
#include "engine/site/site.h"
#include "engine/site/site_privacy.h"
#include "engine/site/state_home.h"

namespace gossamer {
namespace {

void check_standby(const CommandLine& line, const Options& options) {
  const auto refuse_if = [](bool applies, const std::string& what) {
    if (applies) throw ConfigError("client.standby = true: not possible with " + what + "; leave it out");
  };
  refuse_if(!line.next.empty(), "several configurations");
  refuse_if(are_peers(options), "topology.name = " + options.text("topology.name"));
  refuse_if(options.integer("server.shards") > 1, "server.shards = " + options.raw("server.shards"));
  refuse_if(pulls_on_request(options), "sync.pull = on_request, which has work at once");
  refuse_if(line.standby == nullptr, "a program that links libtorch");
}

// The connection of a client that has waited on standby, once.
std::optional<Wakeup> take_wakeup(const CommandLine& line) {
  if (line.standby == nullptr || !line.standby->wakeup || !line.standby->wakeup->transport)
    return std::nullopt;
  return std::move(line.standby->wakeup);
}

// A client that has waited on standby was told before.
std::optional<RunDescription> description_for(const CommandLine& line, Site& rules, StopSignal& stop) {
  if (line.standby != nullptr && line.standby->wakeup) {
    const std::string& payload = line.standby->wakeup->description;
    if (payload.empty()) return std::nullopt;
    return decode_description(description_frame(payload)).value();
  }
  // Before the wait, as far as the site's own keys tell.
  if (line.options.flag("client.standby")) check_standby(line, line.options);
  if (rules.failure().empty()) check_own_settings(line.options);  // else its owner may be replacing a file
  return rules.next_run([&] { return stop.requested(); }, line.follows_run);
}

std::string kept_for_standby(const std::optional<RunDescription>& run) {
  if (!run) return {};
  const Frame frame = encode_description(*run);
  return {reinterpret_cast<const char*>(frame.payload.bytes.data()), frame.payload.size()};
}

std::unique_ptr<Federation> admitted_site(const CommandLine& line, Site& rules, const RunDescription& run) {
  std::unique_ptr<Federation> site;
  try {
    rules.check_description(run);
    site = set_up_site(line, run);
  } catch (const Error& error) {
    rules.report_failed_setup(run, error);
    throw;
  }
  rules.admit(site->options, run, data_of_site(*site, line.options, run));
  return site;
}

// Throws the site's last failure if that still holds, without all that reading its data would log again.
void try_again_quietly(const CommandLine& line, const Site& rules, const RunDescription& run) {
  std::string failure;
  set_up_logging(kErrorsOnly, false);
  try {
    Site trial(line.options, Site::Use::trial);
    admitted_site(line, trial, run);
  } catch (const Error& error) {
    failure = error.what();
  }
  set_up_logging(line.verbosity, line.options.flag("run.timestamps"));
  if (failure == rules.failure()) throw ConfigError(failure);
}

int run_with(const CommandLine& line, Site& rules, const std::optional<RunDescription>& run, bool by_its_state) {
  std::optional<Wakeup> wakeup = take_wakeup(line);
  if (wakeup) set_up_logging(kErrorsOnly, false);  // the warnings were logged before the wait
  const std::unique_ptr<Federation> site = run && !wakeup ? admitted_site(line, rules, *run) : set_up_site(line, run);
  Federation& federation = *site;
  if (run && !is_pipelined(federation.options)) {
    if (wakeup) rules.open_budget(federation.options, *run, absolute_data_path(federation.options));
    set_default_state_dir(federation.options, *run, absolute_data_path(federation.options));
  }
  log_info(accepted_guarantee(federation.options));
  // Among several clients only the first has logged the warnings that hold for all.
  set_up_logging(line.verbosity, line.options.flag("run.timestamps"));
  if (line.options.flag("client.standby")) check_standby(line, federation.options);
  if (is_pipelined(federation.options)) {
    run_stage(federation);
    return 0;
  }
  const Options& options = federation.options;
  const std::int64_t id = options.integer("client.id");
  const ClientId client = wakeup ? wakeup->client : by_its_state ? id_to_ask_for(options) : kUnassignedClient;
  const ZmqClientSettings settings = client_settings(options, zmq_limits(federation));
  const auto timeout = std::chrono::ceil<std::chrono::seconds>(patience(options, "client.server_timeout_s"));
  if (options.flag("client.standby") && !line.standby->wakeup) {
    Participant participant(options, *federation.data, std::move(federation.model));
    enter_standby({settings, client, participant.hello_of(client), timeout, line.verbosity,
                   options.flag("run.timestamps"), kept_for_standby(run)},
                  line.standby->argv);
  }
  const auto serve = [&](Transport& transport, const Participant::Reach& reach) {
    federation.initial.reset();  // the server sends its own
    Participant participant(options, *federation.data, std::move(federation.model));
    participant.act_as_site();
    participant.watch_work([&](const Assignment& work) { rules.note_work(work); });
    participant.wait_like(waits_of_devices(options, federation.examples_of_clients()));
    ModelInbox inbox(transport);
    if (wakeup) {
      for (const Message& message : wakeup->messages) inbox.note(message);
      participant.take_over(wakeup->attempt, std::move(wakeup->messages));
    }
    const std::string reason = participant.serve(
        inbox, {client}, timeout, [&] { return federation.stop.requested(); }, reach);
    if (reason == "signal" && !rules.stays()) note_stop();  // it may be the server's
    if (participant.is_out()) throw RunError("this client is out of the run");
    const ClientId own = client != kUnassignedClient ? client : participant.assigned_id();
    if (reason != "signal")
      keep_final_model(federation, participant.model(), inbox, own, participant.personal_layers(own));
    leave_state_folder(options, own);
    return 0;
  };
  auto [transport, reach_shards] =
      wakeup ? ServerConnection{at_a_distance(options, std::move(wakeup->transport))}
             : connect_to_server(options, settings);
  if (is_split_learning(options)) {
    const DeviceEnd end = run_devices(federation, *transport, {{client}, timeout}, federation.stop_requested);
    if (end.reason == "signal") note_stop();
    if (end.is_out) throw RunError("this client is out of the run");
    leave_state_folder(options, client);
    return 0;
  }
  if (are_peers(options)) {
    if (options.changed("client.state_dir"))
      throw ConfigError("client.state_dir = " + options.text("client.state_dir") +
                        ": with topology.name = " + options.text("topology.name") +
                        " the server's checkpoints have what peers keep; leave it out");
    ModelInbox inbox(*transport);
    const int code = run_peer(federation, inbox, client);
    const ClientId own = id < 0 && inbox.final_model() ? inbox.final_model()->header.client : client;
    keep_final_model(federation, *federation.model, inbox, own, std::nullopt);
    leave_state_folder(options, own);
    return code;
  }
  return serve(*rules.recorded(std::move(transport)), reach_shards);
}

int take_part(const CommandLine& line, Site& rules, const std::optional<RunDescription>& run) {
  try {
    return run_with(line, rules, run, true);
  } catch (const RefusedByServer& refusal) {
    if (failure_of(refusal).code != FailureCode::id_taken || line.options.integer("client.id") >= 0) throw;
  }
  warn_of_taken_id();
  return run_with(line, rules, run, false);
}

int run_client(const CommandLine& line) {
  StopSignal stop;  // before the first thread
  if (line.dry_run) {
    Federation federation(line);
    if (line.options.flag("client.standby")) check_standby(line, federation.options);
    return print_plan(federation);
  }
  Site rules(line.options);
  for (;;) {
    const std::optional<RunDescription> run = description_for(line, rules, stop);
    if (!run && was_stopped()) return 0;
    if (!run || !rules.stays()) return take_part(line, rules, run);
    try {
      if (!rules.failure().empty()) try_again_quietly(line, rules, *run);
      take_part(line, rules, run);
    } catch (const Error& error) {
      rules.fail(error);
    }
    if (was_stopped()) return 0;
  }
}

// Runs a few operations of libtorch, with one thread and without autograd. Processes that are forked
// afterwards share what libtorch sets up at its first ones.
void use_torch_once() {
  const at::NoGradGuard no_grad;  // autograd must not begin before a fork
  at::set_num_threads(1);
  const at::Tensor images = at::ones({2, 1, 8, 8});
  static_cast<void>(at::mm(at::ones({8, 8}), at::ones({8, 8})).sum().item<float>());
  static_cast<void>(at::conv2d(images, at::ones({2, 1, 3, 3})).relu().sum().item<float>());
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
