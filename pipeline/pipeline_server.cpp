#include "pipeline/pipeline_server.h"

#include <stdexcept>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/overloaded.h"

namespace gossamer {

Options with_plain_updates(Options options) {
  options.set("compression.up", "none");
  return options;
}

PipelineServer::PipelineServer(const Options& options, StageGroup& group, Coordinator& coordinator,
                               RunKeeper& keeper)
    : group_(group),
      coordinator_(coordinator),
      keeper_(keeper),
      floats_(coordinator.layout().size()),
      models_(down_compressors().make(options, coordinator.layout())),
      updates_(up_compressors().make(with_plain_updates(options), coordinator.layout())) {
  for (std::int64_t stage = 0; stage < group.plan().stages; ++stage) {
    const ParameterLayout& layout = group.layout_of(stage);
    maps_.emplace_back(layout, coordinator.layout());
    parts_.push_back(layout.size() > 0 ? up_compressors().make(options, layout) : nullptr);
  }
}

std::string PipelineServer::run(const std::function<bool()>& stop_requested) {
  if (keeper_.end() != nullptr) return keeper_.end();  // resumed after its end
  for (ClientId pipeline = 0; pipeline < group_.plan().pipelines; ++pipeline)
    perform(coordinator_.joined(pipeline, group_.now()));
  while (!finish_) {
    if (!group_.is_at_work()) throw std::logic_error("pipelines: nobody works, and the run has not finished");
    const std::optional<PipelineOutcome> outcome = group_.next_outcome(stop_requested);
    if (!outcome || stop_requested()) return "signal";
    keeper_.count_up(outcome->bytes_up);
    keeper_.count_down(outcome->bytes_down);
    keeper_.count_control(group_.take_control_bytes());
    perform(coordinator_.arrived(join(*outcome), group_.now()));
    keeper_.show(coordinator_.progress());
  }
  if (!finish_->success) throw RunError(finish_->reason);
  return finish_->reason;
}

void PipelineServer::perform(Actions actions) {
  while (!actions.empty()) {
    Actions after;
    const Overloaded carry_out{
        [&](const SendModel& send) { start(send); },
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

void PipelineServer::start(const SendModel& send) {
  std::optional<SharedFloats> model = models_->in_place(send.model, floats_);
  if (!model) {
    FloatBuffer values(floats_);
    if (auto read = models_->decompress(send.model, values); !read)
      throw RunError("the server's model: " + read.fault().reason);
    model = SharedFloats::of(std::move(values));
  }
  std::vector<Compressed> weights;
  for (std::size_t stage = 0; stage < maps_.size(); ++stage) {
    FloatBuffer part(group_.layout_of(static_cast<std::int64_t>(stage)).size());
    maps_[stage].to_part(model->values, part);
    weights.push_back(as_they_are(SharedFloats::of(std::move(part))));
  }
  for (const ClientId pipeline : send.clients) {
    const std::uint64_t bytes = group_.train(pipeline, send.round, send.terms, send.since, weights);
    if (!send.again) keeper_.count_down(bytes);  // a resumed run has counted them
  }
}

CompressedUpdate PipelineServer::join(const PipelineOutcome& outcome) const {
  FloatBuffer whole(floats_), part;
  for (std::size_t stage = 0; stage < maps_.size(); ++stage) {
    if (!parts_[stage]) continue;
    const auto number = static_cast<std::int64_t>(stage);
    part.resize(group_.layout_of(number).size());
    if (auto read = parts_[stage]->decompress(outcome.updates[stage], part); !read)
      reject(group_.plan(), {.from = group_.plan().node(outcome.info.client, number)}, read.fault().reason);
    maps_[stage].to_whole(part, whole);
  }
  Rng unused(0, Purpose::compression);
  return {outcome.info, updates_->compress(SharedFloats::of(std::move(whole)), {}, {}, unused)};
}

}  // namespace gossamer
