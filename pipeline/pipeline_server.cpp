#include "pipeline/pipeline_server.h"

#include <stdexcept>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/overloaded.h"

namespace gossamer {

PipelineServer::PipelineServer(const Options& options, StageGroup& group, Coordinator& coordinator,
                               RunKeeper& keeper)
    : group_(group),
      coordinator_(coordinator),
      keeper_(keeper),
      range_(options, group.model(), group.stages(), 0,
             group.plan().shards == 1 ? coordinator.layout()
                                      : ShardPlan(coordinator.layout(), group.plan().shards).layout(0)) {
  for (const BlockRange stage : group.stages()) {
    const auto pieces = stage_pieces_by_shard(group.model(), stage, group.plan().shards);
    for (const ParameterLayout& piece : std::span(pieces).subspan(1))
      further_bytes_ += piece.size() > 0 ? kFrameHeaderBytes + piece.size() * sizeof(float) : 0;
  }
}

std::string PipelineServer::run(const std::function<bool()>& stop_requested) {
  if (keeper_.end() != nullptr) return keeper_.end();  // the run was resumed after its end
  for (ClientId pipeline = 0; pipeline < group_.plan().pipelines; ++pipeline)
    perform(coordinator_.joined(pipeline, group_.now()));
  const auto stops = [&] { return stop_requested() && keeper_.try_to_stop(coordinator_); };
  while (!finish_) {
    if (!group_.is_any_pipeline_training())
      throw std::logic_error("pipelines: nobody works, and the run has not finished");
    const std::optional<PipelineOutcome> outcome = group_.next_outcome(stops);
    if (!outcome || stops()) return "signal";
    keeper_.count_up(outcome->bytes_up);
    keeper_.count_down(outcome->bytes_down);
    keeper_.count_control(group_.take_control_bytes());
    perform(coordinator_.arrived(range_.join(outcome->info, outcome->updates), group_.now()));
    keeper_.show(coordinator_.progress());
  }
  if (!finish_->success) throw RunError(finish_->reason);
  return finish_->reason;
}

void PipelineServer::perform(Actions actions) {
  while (!actions.empty()) {
    Actions after;
    const Overloaded carry_out{
        [&](const SendModel& send) { start_pipeline_round(send); },
        [&](const Refuse& refusal) {
          log_warning(describe(refusal, coordinator_.children()));
          keeper_.note({coordinator_.children().name_of(refusal.client), refusal.round, refusal.reason});
        },
        [&](const Commit& commit) {
          const std::optional<double> accuracy = keeper_.commit(commit, coordinator_);
          after = keeper_.end() != nullptr ? Actions{Finish{true, keeper_.end()}}
                                           : coordinator_.committed(accuracy, group_.now());
        },
        [&](const Finish& finish) { finish_ = finish; },
        [](const Abandon&) {},  // only at the end, since there are neither deadlines nor backup workers
        [](const auto&) { throw std::logic_error("pipelines: an action that their configuration excludes"); },
    };
    for (const Action& action : actions) std::visit(carry_out, action);
    actions = std::move(after);
  }
}

void PipelineServer::start_pipeline_round(const SendModel& send) {
  const std::vector<Compressed> weights = range_.split(send.model);
  for (const ClientId pipeline : send.clients) {
    const std::uint64_t bytes = group_.train(pipeline, send.round, send.terms, send.since, weights);
    if (!send.again) keeper_.count_down(bytes + further_bytes_);  // a resumed run has already counted them
  }
}

}  // namespace gossamer
