#include "client/updates/journey.h"

#include <stdexcept>
#include <utility>

#include "client/updates/model_decoder.h"
#include "client/updates/update_encoder.h"
#include "comms/codec.h"
#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/notes/skip.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

Result<Parcel> encode_answer(const Assignment& work, Result<CompressedUpdate> answer) {
  if (!answer) return answer.fault();
  UpdateInfo& info = answer.value().info;
  info.client = work.client;
  info.round = work.round;
  if (work.terms.task != WorkTerms::kTrain) {
    info.sequence = static_cast<std::uint64_t>(work.terms.steps);  // in a phase, `steps` numbers the question
    info.notes.set(AnswerNote{work.terms.task});
  }
  return encode_update_parcel(work.run_id, answer.value());
}

Result<Opened> as_opened(Result<Parcel> answer) {
  if (!answer) return answer.fault();
  return Opened(std::move(answer).value());
}

}  // namespace

Journey::Journey(const Options& options, std::shared_ptr<const ParameterLayout> layout, JourneySetup setup)
    : layout_(std::move(layout)),
      received_(setup.received),
      keeps_state_(setup.trainer_keeps_state),
      is_private_(privacy_plan(options).is_private()),
      clipper_(make_clipper(options, *layout_)),
      mechanism_(make_mechanism(options, *layout_)),
      plan_(*layout_, options.integer("server.shards")) {
  check_model_size(layout_->size());
  // Peers need no encoder: they compress in their exchange, after the Journey.
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server) return;
  const ModelMemory memory = setup.model_memory;
  encoder_ = make_update_encoder(options, layout_, plan_, std::move(setup));
  if (encoder_->keeps_state()) keeps_state_ = true;
  if (!received_ && sends_differences(options)) received_ = std::make_shared<ReceivedModels>(options, plan_);
  decoder_ = std::make_unique<ModelDecoder>(options, layout_, plan_, received_, memory);
}

Journey::Journey(Journey&&) noexcept = default;
Journey& Journey::operator=(Journey&&) noexcept = default;
Journey::~Journey() = default;

SiteSums* Journey::sums() const noexcept { return encoder_ ? encoder_->sums() : nullptr; }
void Journey::share_sums(std::shared_ptr<SiteSums> sums) { encoder_->share_sums(std::move(sums)); }
void Journey::share_masks(std::shared_ptr<ReceivedMasks> masks) { decoder_->share_masks(std::move(masks)); }

void Journey::handle(std::int64_t task, PhaseHandler handler) { handlers_[task] = std::move(handler); }

const PhaseHandler* Journey::handler(std::int64_t task) const {
  const auto found = handlers_.find(task);
  return found == handlers_.end() ? nullptr : &found->second;
}

Result<Opened> Journey::open(const Parcel& models, ClientState* state) {
  const FrameHeader& header = models.header();
  const auto terms = terms_of(header, encoder_ ? encoder_->compression_method_count() : 0);
  if (!terms) return malformed("a model that asks for an update by an unknown method");
  Assignment work{header.client, header.round, *terms, {}, {}, header.notes, state, header.run_id};
  if (auto step = encoder_->answer_secure_sum_step(work, models.first.payload))
    return as_opened(encode_answer(work, *step));

  const PhaseHandler* const phase = handler(terms->task);
  if (phase == nullptr && terms->task != WorkTerms::kTrain) return malformed("a request for an unknown task");
  if (phase != nullptr && is_private_) return malformed("asked for " + phase->subject + " in a private run");
  if (!clipper_->takes(terms->clip_norm))
    return malformed("a model with a clip norm that this site does not accept");

  const auto sum = decoder_->decode(models, phase, work);
  if (!sum) return sum.fault();
  if (auto declined = encoder_->prepare(work, sum.value())) return as_opened(encode_answer(work, *declined));

  if (phase == nullptr && work.state != nullptr && !work.state->failure.empty())
    return Fault{FaultKind::failed, work.state->failure, -1, work.state->failure_code};
  if (phase == nullptr || !phase->answer) return Opened(std::move(work));
  return as_opened(reply(work, phase->answer(work)));
}

Result<Parcel> Journey::close(const Assignment& work, Result<Update> update) {
  if (work.terms.task != WorkTerms::kTrain) throw std::logic_error("a phase is answered by reply()");
  if (update && update.value().on_gpu.empty() && update.value().narrow.size() == 0 &&
      update.value().values.size() != plan_.floats()) {
    throw RunError("an update of " + std::to_string(update.value().values.size()) +
                   " values; the model has " + std::to_string(plan_.floats()));
  }
  Result<PrivateUpdate> noised = privatize(work, std::move(update));
  Result<CompressedUpdate> encoded = encoder_->encode(work, std::move(noised));
  return encode_answer(work, std::move(encoded));
}

Result<PrivateUpdate> Journey::privatize(const Assignment& work, Result<Update> update) {
  if (!update && !is_private_) return update.fault();
  Update values = update ? std::move(update).value() : zeros_for(update.fault(), plan_.floats());
  zero_outside_mask(work, values.values);
  values.info.client = work.client;
  values.info.round = work.round;
  values.info.sequence = static_cast<std::uint64_t>(work.round);
  ClippedUpdate clipped = clipper_->clip(std::move(values), work.terms.clip_norm);
  return mechanism_->privatize(std::move(clipped));
}

Result<Parcel> Journey::reply(const Assignment& question, Result<CompressedUpdate> answer) {
  if (question.terms.task == WorkTerms::kTrain) throw std::logic_error("training is answered by close()");
  return encode_answer(question, encoder_->reply(question, std::move(answer)));
}

void Journey::rewind(ClientId client, Round round) {
  if (decoder_) decoder_->rewind(client, round);
}

Update zeros_for(const Fault& failure, std::size_t floats) {
  if (!is_skip(failure)) log_warning(failure.reason);
  return {{{}, FloatBuffer(floats, 0.0F)}};
}

}  // namespace gossamer
