#include "core/kept_momentum.h"
#include "engine/configuration_checks.h"
#include "peers/membership.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

void check_min_peers(const Options& options, const AlgorithmTraits& algorithm, RunsIn place) {
  const std::int64_t least = membership::min_peers(options);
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
  refuse_if(algorithm.exchanges_gradients, "algorithm.name",
            "whose sums inside a round are not repeated; use fedavg");
  refuse_if(options.text("compression.up") != "none", "compression.up",
            "since compressed sums are not repeated; use none");
  refuse_if(privacy_plan(options).is_private(), "privacy.placement",
            "since a peer that joins again could release a round twice; leave one of them out");
  refuse_if(keeps_momentum(options), "client.optimizer_state", "which a lost peer takes with it; use reset");
  if (algorithm.client_state)
    refuse(chosen + "not with " + key_of_client_state(options) +
           ", whose state a lost peer takes with it; leave one of them out");
  refuse_if(options.integer("cohort.min_size") > least, "cohort.min_size",
            "which asks for more peers; leave cohort.min_size out");
}

}  // namespace gossamer
