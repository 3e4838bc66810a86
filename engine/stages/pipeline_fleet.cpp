#include "comms/joining/describing.h"
#include "core/logging.h"
#include "engine/fleet/emulated_network.h"
#include "engine/fleet/security.h"
#include "engine/settings/adoption.h"
#include "engine/settings/limits.h"
#include "engine/site/notice_listener.h"
#include "engine/stages/pipeline_run.h"
#include "pipeline/zmq_stages.h"

namespace gossamer {
namespace {

ZmqServerSettings stage_listener_settings(const Options& options, const ModelOutline& model, const char* key,
                                          std::optional<ZmqServerKeys> keys) {
  ZmqServerSettings settings;
  settings.listen = options.text(key);
  settings.insecure = options.flag("security.insecure");
  settings.keys = std::move(keys);
  if (settings.keys) settings.keys->first_server = PipelinePlan(options).leader();
  settings.limits = zmq_limits(options, max_pipeline_payload(options, model));
  settings.limits.needed.kind = NeededPeers::Kind::client;
  return settings;
}

}  // namespace

std::optional<RunResult> serve_pipelines(RunSetup& setup, PipelineHost& host) {
  const Options& options = setup.options;
  const ModelOutline& model = host.outline();
  const ParameterLayout layout(model.tensors(model.whole()));
  const Node nodes = PipelinePlan(options).nodes();
  const ZmqServerSettings settings =
      stage_listener_settings(options, model, "server.listen", server_keys(options));
  raise_open_file_limit(nodes);
  const auto listener = describing(
      with_site_notices(at_a_distance(options, make_zmq_server(settings)), RunFolder(""), "", nodes),
      describe_run(options, layout, settings.limits.max_payload_bytes));
  RunFolder folder = RunFolder::create(options);
  log_info("listening on " + listener->endpoint() + " for " + std::to_string(nodes) + " stages");
  const auto network = await_stages(options, layout, *listener, setup.stop_requested);
  if (!network) return std::nullopt;
  return lead_pipelines(setup, host, std::move(folder), {{}, true, network.get()});
}

bool join_pipelines(RunSetup& setup, StageHost& host, std::int64_t shard) {
  const Options& options = setup.options;
  const ModelOutline& model = host.outline();
  const PipelinePlan plan(options);
  const char* const listen = shard > 0 ? "server.listen" : "client.listen";
  check_reachable(listen, options.text(listen), shard > 0 ? "the stages" : "the other stages");
  if (shard > 0) raise_open_file_limit(plan.nodes());
  StageConnection connection;
  connection.inbox =
      stage_listener_settings(options, model, listen, shard > 0 ? server_keys(options) : peer_keys(options));
  if (const Node id = shard > 0 ? plan.leader() + shard : options.integer("client.id"); id >= 0)
    connection.id = id;
  connection.patience = patience(options, "client.server_timeout_s");
  connection.wrap = [&](std::unique_ptr<Transport> hub) { return at_a_distance(options, std::move(hub)); };
  connection.server.connect = options.text("server.connect");
  connection.server.keys = shard > 0 ? keys_between_servers(options) : client_keys(options);
  connection.server.limits = connection.inbox.limits;
  const auto stage =
      join_stages(options, ParameterLayout(model.tensors(model.whole())), connection, setup.stop_requested);
  return stage && StageRouter(options, host, {{stage->node}, false, stage->network.get()})
                      .follow(setup.stop_requested);
}

}  // namespace gossamer
