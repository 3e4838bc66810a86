#include "pipeline/resident_model.h"

#include <algorithm>
#include <map>

#include "core/error.h"

namespace gossamer {
namespace {

constexpr const char* kVersionSection = "pipeline.version";

}  // namespace

StageResidentModel::StageResidentModel(const Options& options, const ModelOutline& model, StageGroup& group)
    : options_(options),
      group_(group),
      outline_(std::make_shared<Parameters>(
          Parameters{std::make_shared<ParameterLayout>(model.tensors(model.whole())), {}})) {}

void StageResidentModel::save(CheckpointWriter& writer) {
  writer.add_pod(kVersionSection, version_);
  group_.save(writer);
}

void StageResidentModel::restore(const CheckpointReader& reader) {
  version_ = reader.pod<Round>(kVersionSection);
  if (version_ < 0 || !group_.restore(reader)) throw FileError("the checkpoint has no stages");
}

std::string StageResidentModel::train(RunKeeper& keeper, const std::function<bool()>& stop_requested) {
  if (keeper.end() != nullptr) return keeper.end();  // the run was resumed after its end
  const double target = options_.real("run.target_accuracy");
  while (version_ < options_.integer("run.rounds")) {
    if (stop_requested()) return "signal";
    is_whole_ = false;
    const Commit commit{train_round(keeper)};
    ++version_;
    is_whole_ = true;
    keeper.count_control(group_.take_control_bytes());
    const std::optional<double> accuracy = keeper.commit(commit, *this);
    if (target > 0 && accuracy && *accuracy >= target) return "target_accuracy";
    if (keeper.end() != nullptr) return keeper.end();
  }
  return "rounds";
}

RoundMetrics StageResidentModel::train_round(RunKeeper& keeper) {
  RoundMetrics metrics;
  metrics.round = version_ + 1;
  metrics.clients = group_.plan().pipelines;
  for (ClientId pipeline = 0; pipeline < metrics.clients; ++pipeline)
    group_.train(pipeline, metrics.round, {}, group_.now());
  std::map<ClientId, UpdateInfo> infos;  // sorted, so that sums do not depend on who ends first
  while (group_.is_any_pipeline_training()) {
    const PipelineOutcome outcome = *group_.next_outcome();
    keeper.count_up(outcome.bytes_up);
    keeper.count_down(outcome.bytes_down);
    infos[outcome.info.client] = outcome.info;
  }
  for (const auto& [pipeline, info] : infos) {
    metrics.samples += info.samples;
    metrics.train_loss += info.train_loss * static_cast<double>(info.samples);
  }
  metrics.train_loss /= static_cast<double>(std::max<std::int64_t>(1, metrics.samples));
  metrics.time_s = group_.now();
  return metrics;
}

}  // namespace gossamer
