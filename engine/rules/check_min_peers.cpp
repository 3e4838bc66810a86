#include "engine/rules/configuration_checks.h"
#include "peers/elastic/membership.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

void check_min_peers(Options& options, const AlgorithmTraits& algorithm, RunsIn place) {
  const std::int64_t least = membership::min_peers(options);
  if (least == 0 && options.changed("server.peers_timeout_s"))
    refuse("server.peers_timeout_s = " + options.raw("server.peers_timeout_s") +
           ": only used with topology.min_peers");
  if (least == 0) return;
  const std::string chosen = "topology.min_peers = " + std::to_string(least) + ": ";
  const auto refuse_if = [&](bool unfit, const char* key, const std::string& why) {
    if (unfit) refuse(chosen + "not with " + key + " = " + options.raw(key) + ", " + why);
  };
  const std::string& topology = options.text("topology.name");
  refuse_if(topology != "ring" && topology != "all_to_all", "topology.name",
            "which has no memberships; use ring or all_to_all, or leave topology.min_peers out");
  if (least > options.integer("data.clients"))
    refuse(chosen + "expected at most data.clients = " + options.raw("data.clients"));
  if (place == RunsIn::simulation || place == RunsIn::mpi)
    refuse(chosen + "only the peers of gossamer client can be lost and join again; leave it out");
  refuse_if(privacy_plan(options).is_private(), "privacy.placement",
            "since a peer that is started again may release a round a second time, and epsilon counts each "
            "round once; leave one of them out");
  // The number of peers decides which layers travel as factors, and who has the momentum of their rows.
  if (algorithm.exchanges_gradients)
    options.preset("algorithm.sync_sgd.factors", "never", "topology.min_peers = " + std::to_string(least));
  refuse_if(options.integer("cohort.min_size") > least, "cohort.min_size",
            "which asks for more peers; leave cohort.min_size out");
}

}  // namespace gossamer
