#include "core/cohort/cohort_size.h"
#include "core/settings/sync_kind.h"
#include "engine/rules/configuration_checks.h"
#include "pipeline/plan.h"

namespace gossamer {

bool waits_for_lost_sites(const Options& options) {
  // With more clients than this and a sampled cohort, the clients count as devices that may come and go.
  constexpr std::int64_t kMostSampledSites = 30;
  const std::int64_t clients = options.integer("data.clients");
  return options.flag("data.own") && in_lockstep(options) &&
         (clients <= kMostSampledSites || cohort_size(options) == clients) &&
         options.real("cohort.deadline_s") == 0 && !options.changed("cohort.min_size");
}

void check_site_links(const Options& options, const Topology& topology, RunsIn place) {
  if (place == RunsIn::simulation || place == RunsIn::mpi) {
    for (const char* key : {"site.policy", "site.record", "site.stay"})
      refuse_if(options.changed(key), options, key, "only a client over ZeroMQ has it; leave it out");
  }
  if (place != RunsIn::zmq) return;
  const bool has_only_servers = topology.kind() == TopologyKind::server && !is_pipelined(options);
  for (const char* key : {"server.listen", "server.connect"}) {
    if (options.text(key).starts_with("ws") && (!has_only_servers || options.integer("server.shards") > 1))
      refuse(std::string(key) +
             ": peers, pipelines and shards connect to each other directly, so they need tcp://");
  }
}

}  // namespace gossamer
