#include "client/updates/model_decoder.h"

#include <algorithm>
#include <string>
#include <utility>

#include "comms/codec.h"
#include "comms/messages/work_settings.h"
#include "compression/pruning/mask_code.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"

namespace gossamer {

ReceivedMasks::ReceivedMasks(Options options, std::shared_ptr<const ParameterLayout> layout)
    : options_(std::move(options)), layout_(std::move(layout)) {}

Result<ReceivedMasks::Entry> ReceivedMasks::receive(const MaskedModel& model, Round round) {
  const std::lock_guard lock(mutex_);
  for (const Entry& held : held_) {
    if (held->packing->id() == model.id) return held;
  }
  if (model.mask.empty())
    return malformed("a pruned model whose mask is not held here", FailureCode::missing_mask);
  auto flags = decode_mask(*layout_, model.mask);
  if (!flags) return flags.fault();
  const auto packing =
      std::make_shared<const Packing>(*layout_, std::make_shared<const Mask>(std::move(flags).value()));
  if (packing->id() != model.id) return malformed("a mask under the id of another one");
  const auto entry = std::make_shared<ReceivedMask>(ReceivedMask{round, packing});
  if (sends_differences(options_)) {
    entry->deltas = std::make_unique<ReceivedModels>(options_, ShardPlan(*packing->layout(), 1));
  } else {
    entry->down = down_compressors().make(options_, *packing->layout());
  }
  held_.insert(std::ranges::upper_bound(held_, round, {}, &ReceivedMask::since), entry);
  // Keeps the previous mask too, since cancelled work of the round before may still be opened.
  constexpr std::size_t kHeldMasks = 2;
  if (held_.size() > kHeldMasks) held_.erase(held_.begin());
  return Entry(entry);
}

void ReceivedMasks::rewind(ClientId client, Round round) {
  const std::lock_guard lock(mutex_);
  std::erase_if(held_, [&](const Entry& held) { return held->since > round; });
  for (const Entry& held : held_) {
    if (held->deltas) held->deltas->rewind(client, round);
  }
}

ModelDecoder::ModelDecoder(const Options& options, const std::shared_ptr<const ParameterLayout>& layout,
                           ShardPlan plan, std::shared_ptr<ReceivedModels> deltas, ModelMemory memory)
    : plan_(std::move(plan)),
      has_sums_(has_secure_aggregation(options)),
      has_settings_(strategy_has(options, "plan")),
      evaluation_has_settings_(strategy_has(options, "plan_evaluation")),
      down_(one_a_shard(down_compressors(), options, plan_)),
      deltas_(std::move(deltas)),
      masks_(pruning_plan(options).prunes() ? std::make_shared<ReceivedMasks>(options, layout) : nullptr),
      memory_(memory) {
  if (memory == ModelMemory::least && has_narrow_updates(options, layout->tensors()))
    narrow_.emplace(layout->tensors());
}

// A training request is a model, the secure-sum part, a mask and settings, in this order. A phase's request
// has its mask before the secure-sum part, inside the content that the sum is bound to.
Result<SumRequest> ModelDecoder::decode(Parcel request, const PhaseHandler* phase, Assignment& work) {
  SharedBytes& payload = request.first.payload;
  const std::size_t received_bytes = payload.size();
  if (phase == nullptr ? has_settings_
                       : evaluation_has_settings_ && work.terms.task == WorkTerms::kEvaluate) {
    auto settings = take_settings(payload);
    if (!settings) return settings.fault();
    work.settings = std::move(settings).value();
  }
  auto mask = phase == nullptr ? receive_mask(request.first) : ReceivedMasks::Entry();
  if (!mask) return mask.fault();

  Result<SumRequest> sum = SumRequest{};
  if (has_sums_ && work.terms.task != WorkTerms::kScale) {
    if (phase != nullptr && !is_summed(work.terms.task))
      return malformed("asked for " + phase->subject + ", which no secure aggregation takes");
    sum = SumRequest::decode(payload);
    if (!sum) return sum;
    payload = sum.value().content;
  }
  if (phase != nullptr && !phase->takes_model) {
    work.content = payload;
    return sum;
  }
  if (phase != nullptr) mask = receive_mask(request.first);
  if (!mask) return mask.fault();

  if (request.frames() != plan_.shards()) return malformed("a model of too few or many ranges");
  if (narrow_ && base_of(request.header()) == 0 && narrow_->is_model(payload)) {
    work.narrow = std::move(payload);
    return sum;
  }
  const ReceivedMask* const pruned = mask.value().get();
  ReceivedModels* const deltas = pruned ? pruned->deltas.get() : deltas_.get();
  // Recomputes the checksum without the removed parts, since deltas identify a model by its checksum.
  if (deltas && payload.size() < received_bytes) request.first = make_frame(request.header(), payload);
  FloatBuffer kept;
  const auto read = deltas   ? deltas->receive(request)
                    : pruned ? read_whole_model(request, pruned, kept)
                             : read_dense_model(request);
  if (!read) return read.fault();
  work.model = read.value();
  if (deltas) sum.value().content = {work.model.owner, std::as_bytes(work.model.values)};
  if (pruned) {
    work.packing = pruned->packing;
    work.mask = work.packing->mask();
    work.model = work.packing->unpacked(work.model.values);
  }
  return sum;
}

// Removes the mask from the payload and returns it; null for a dense model, which has all the floats.
Result<ReceivedMasks::Entry> ModelDecoder::receive_mask(Frame& request) const {
  if (!masks_ || request.header.elements >= plan_.floats()) return ReceivedMasks::Entry();
  const auto parts = MaskedModel::split(request.payload);
  if (!parts) return parts.fault();
  request.payload = parts.value().model;
  return masks_->receive(parts.value(), request.header.round);
}

// Decodes a model that is not a delta, in place or else into `buffer`. A pruned model has only kept values.
Result<SharedFloats> ModelDecoder::read_whole_model(const Parcel& models, const ReceivedMask* pruned,
                                                    FloatBuffer& buffer) const {
  const std::size_t floats = pruned ? pruned->packing->layout()->size() : plan_.floats();
  for (std::size_t s = 0; s < plan_.shards(); ++s) {
    if (base_of(models[s].header) != 0) return malformed("a difference although models are sent whole");
    const auto content = decode_model(models[s]);
    if (!content) return content.fault();
    const Compressor& down = pruned ? *pruned->down : *down_[s];
    if (auto values = plan_.shards() == 1 ? down.in_place(content.value(), floats) : std::nullopt)
      return *std::move(values);
    buffer.resize(floats);
    const auto range = pruned ? std::span<float>(buffer) : plan_.part(std::span<float>(buffer), s);
    if (auto read = down.decompress(content.value(), range); !read) return read.fault();
  }
  return SharedFloats{nullptr, buffer};
}

Result<SharedFloats> ModelDecoder::read_dense_model(const Parcel& models) {
  const std::uint64_t checksum = models.header().payload_checksum;
  if (auto owner = last_.owner.lock(); owner && models.frames() == 1 && checksum == last_.checksum)
    return SharedFloats{std::move(owner), last_.values};
  auto read = read_whole_model(models, nullptr, decoded_);
  if (!read || memory_ == ModelMemory::journey || read.value().values.data() != decoded_.data()) return read;
  SharedFloats shared = reusable_floats(std::exchange(decoded_, {}));
  last_ = {shared.owner, shared.values, checksum};
  return shared;
}

void ModelDecoder::rewind(ClientId client, Round round) {
  if (deltas_) deltas_->rewind(client, round);
  if (masks_) masks_->rewind(client, round);
}

}  // namespace gossamer
