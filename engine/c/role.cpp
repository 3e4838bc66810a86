#include "engine/c/role.h"

#include "client/state/loop_state.h"
#include "core/metrics/site_report.h"
#include "core/optimizers/learning_rate.h"
#include "core/rng.h"
#include "engine/c/lots.h"

namespace gossamer {

LoopRequest make_loop_request(const Options& options, const Assignment& work) {
  LoopRequest request{GOSSAMER_EVALUATE, work.client, work.round, work.model};
  if (work.state != nullptr) request.state = loop_state(work.state->training);
  request.settings = work.settings;
  if (work.terms.task != WorkTerms::kTrain) return request;
  request.task = GOSSAMER_TRAIN;
  request.mask = work.mask;
  request.learning_rate = LearningRate(options).at(work.round_of_schedules());
  request.steps = work.terms.steps > 0 ? work.terms.steps : options.integer("client.local_steps");
  request.seed = Rng(static_cast<std::uint64_t>(options.integer("run.seed")), Purpose::shuffle,
                     static_cast<std::uint64_t>(work.client), static_cast<std::uint64_t>(work.round))
                     .bits64();
  request.lots = planned_lots(options, work);
  if (request.lots) {
    request.steps = request.lots->steps;
    // Under DP-SGD the loop gets a secret seed. An example's dropout mask depends on its place in the lot,
    // which other examples shift, so known masks could reveal those examples.
    request.seed = request.lots->id;
  }
  return request;
}

std::string with_client_and_round(ClientId client, Round round, const std::string& text) {
  return "client " + std::to_string(client) + ", round " + std::to_string(round) + ": " + text;
}

CompressedUpdate evaluation_answer(const Evaluation& evaluation) {
  CompressedUpdate answer;
  answer.info.notes.set(AccuracyReport::of(evaluation));
  set_named_metrics(answer.info.notes, evaluation.metrics);
  answer.content.payload = SharedBytes::of(SiteReport{"", evaluation}.encode());
  return answer;
}

}  // namespace gossamer
