#include "simulation/simulated_clients.h"

#include "client/descriptions.h"
#include "client/sums/site_sums.h"
#include "client/updates/journey.h"
#include "client/updates/model_decoder.h"
#include "comms/codec.h"
#include "comms/messages/work_settings.h"
#include "compression/compressor.h"
#include "core/notes/clip_report.h"
#include "core/notes/step_report.h"
#include "core/notes/tau_report.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/settings/split_learning.h"
#include "core/settings/strategy_rules.h"
#include "core/settings/sync_kind.h"
#include "core/tensors/narrow_form.h"
#include "privacy/privacy_plan.h"
#include "privacy/sum_wire.h"
#include "server/phases/registry.h"

namespace gossamer {

SimulatedClients::SimulatedClients(const Options& options, ClientStates states)
    : saves_under_way_(!in_lockstep(options)), states_(std::move(states)) {
  if (has_secure_aggregation(options))
    sums_ = std::make_shared<SiteSums>(options, SiteSums::Clients::simulated);
}

void SimulatedClients::share_sums_and_masks_with(const Options& options, Journey& journey) {
  has_settings_ = strategy_has(options, "plan");
  if (sums_) journey.share_sums(sums_);
  if (!pruning_plan(options).prunes()) return;
  if (!masks_)
    masks_ = std::make_shared<ReceivedMasks>(options, std::make_shared<ParameterLayout>(journey.layout()));
  journey.share_masks(masks_);
}

std::size_t SimulatedClients::answer_bytes(const Parcel& model) const {
  const FrameHeader& header = model.header();
  if (!sums_ || header.notes.get_or_default<WorkTerms>().task != WorkTerms::kTrain) return 0;
  SharedBytes payload = model.first.payload;
  if (has_settings_ && !take_settings(payload)) return 0;
  if (masks_ && header.elements < shards().floats()) payload = MaskedModel::split(payload).value_or({}).model;
  const auto request = SumRequest::decode(payload);
  if (!request) return 0;
  const auto terms = sums_->terms(header.client, header.round, request.value().invitation.bytes);
  return terms ? kFrameHeaderBytes + sums_->masked_bytes(terms.value()) : 0;
}

void SimulatedClients::keep(Work work, ClientId client, std::optional<ClientState> state) {
  under_way_.erase(work);  // cancelled earlier work with the same id may have left an entry
  if (state) under_way_.try_emplace(work, client, *std::move(state));
  if (!saves_under_way_) arrived(work);
}

void SimulatedClients::arrived(Work work) {
  auto done = under_way_.extract(work);
  if (!done) return;
  states_.put(done.mapped().first, std::move(done.mapped().second));
  has_changed_ = true;
  changed(done.mapped().first);
}

EventLoop::Lengths update_lengths(const Options& options, const ShardPlan& plan) {
  // With phases or pruning, answers vary in length.
  if (has_round_phases(options) || pruning_plan(options).method != PruningMethod::none) return {};
  if (is_split_learning(options)) return {};  // an update leaves after exchanges of unknown length
  if (has_narrow_updates(options, plan.layout(0).tensors())) return {};  // values take 16 or 32 bits
  EventLoop::Lengths lengths;
  for (const auto& up : one_a_shard(up_compressors(), options, plan)) {
    const auto payload = up->payload_bytes();
    if (!payload) return {};
    lengths.push_back(kFrameHeaderBytes + *payload);
  }
  if (rules_of_algorithm(options).traits.reports_on_tau) lengths.front() += kNoteBytes<TauReport>;
  if (privacy_plan(options).adaptive) lengths.front() += kNoteBytes<ClipReport>;
  if (options.text("algorithm.name") == "fednova" &&
      options.text("algorithm.fednova.effective_steps") == "mean")
    lengths.front() += kNoteBytes<StepReport>;
  return lengths;
}

}  // namespace gossamer
