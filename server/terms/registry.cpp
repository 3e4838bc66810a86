#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "server/terms/round_terms.h"

namespace gossamer {

std::vector<std::unique_ptr<RoundTerms>> make_round_terms(const Options& options, const Server& server) {
  std::vector<std::unique_ptr<RoundTerms>> terms;
  if (server.round_clip_norm()) terms.push_back(make_clip_norm_terms(server));
  if (compresses_with(options, UpdateMethod::automatic)) terms.push_back(make_method_terms(options));
  if (options.text("sync.local_steps") == "adaptive") terms.push_back(make_local_steps_terms(options));
  if (options.text("sync.local_steps") == "equal") terms.push_back(make_equal_steps_terms(options));
  // A schema without the client's settings has no algorithm.name.
  const bool has_algorithm = options.schema().find("algorithm.name") != nullptr;
  if (has_algorithm && options.text("algorithm.name") == "fednova")
    terms.push_back(make_effective_steps_terms());
  return terms;
}

std::vector<std::unique_ptr<RoundTerms>> make_round_terms_with_pruning(const Options& options,
                                                                       Server& server) {
  auto terms = make_round_terms(options, server);
  if (pruning_plan(options).prunes()) terms.insert(terms.begin(), make_pruning_terms(options, server));
  if (server.weighs_companions()) terms.push_back(make_companion_terms(options, server));
  return terms;
}

}  // namespace gossamer
