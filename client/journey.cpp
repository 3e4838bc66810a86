#include "client/journey.h"

#include <stdexcept>
#include <utility>

#include "client/journey_masks.h"
#include "client/update_encoder.h"
#include "comms/codec.h"
#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/pruning_plan.h"
#include "core/skip.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

Parcel encode_answer(const Assignment& question, CompressedUpdate answer) {
  UpdateInfo& info = answer.info;
  info.client = question.client;
  info.round = question.round;
  info.sequence = static_cast<std::uint64_t>(question.terms.steps);  // the number of the phase's poll
  info.notes.set(AnswerNote{question.terms.task});
  return encode_update_parcel(question.run_id, answer);
}

}  // namespace

Journey::Journey(const Options& options, std::shared_ptr<const ParameterLayout> layout, JourneySetup setup)
    : layout_(std::move(layout)),
      setup_(std::move(setup)),
      is_private_(privacy_plan(options).is_private()),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      clipper_(make_clipper(options, *layout_)),
      mechanism_(make_mechanism(options, *layout_)),
      plan_(*layout_, options.integer("server.shards")) {
  // Peers compress their exchange, which comes after this journey.
  if (kind_of_topology(options.text("topology.name")) != TopologyKind::server) return;
  if (secure_sum::is_chosen(options)) {
    summing_ = std::make_unique<Summing>(options, *layout_,
                                         std::make_shared<SiteSums>(options, SiteSums::Clients::real));
    residual_floats_ = summing_->state_floats();
  } else {
    up_ = one_a_shard(up_compressors(), options, plan_);
  }
  if (pruning_plan(options).method != PruningMethod::none) {
    masking_ = std::make_shared<JourneyMasks>(options, layout_);
    if (masking_->random) up_.front() = make_update_compressor(options, *layout_);
  }
  down_ = one_a_shard(down_compressors(), options, plan_);
  if (!setup_.received && sends_differences(options))
    setup_.received = std::make_shared<ReceivedModels>(options, plan_);
  for (const auto& compressor : up_) residual_floats_ += compressor->state_floats();
}

Journey::Journey(Journey&&) noexcept = default;
Journey& Journey::operator=(Journey&&) noexcept = default;
Journey::~Journey() = default;

SiteSums* Journey::sums() const noexcept { return summing_ ? &summing_->sums() : nullptr; }

void Journey::share_sums(std::shared_ptr<SiteSums> sums) { summing_->share(std::move(sums)); }

void Journey::handle(std::int64_t task, PhaseHandler handler) { handlers_[task] = std::move(handler); }

const PhaseHandler* Journey::handler(std::int64_t task) const {
  const auto found = handlers_.find(task);
  return found == handlers_.end() ? nullptr : &found->second;
}

Result<Opened> Journey::open(const Parcel& models, ClientState* state) {
  const FrameHeader& header = models.header();
  const auto terms = terms_of(header, summing_ ? 1 : up_.empty() ? 0 : up_.front()->choices());
  if (!terms) return malformed("a model that asks for an update by an unknown method");
  Assignment work{header.client, header.round, *terms, {}, {}, header.notes, state, header.run_id};
  if (summing_ && terms->task == WorkTerms::kSum) {
    work.content = models.first.payload;
    return Opened(bare_answer(work, summing_->step(work)));
  }
  const PhaseHandler* const phase = handler(terms->task);
  if (phase == nullptr && terms->task != WorkTerms::kTrain) return malformed("a request for an unknown task");
  if (phase != nullptr && is_private_) return malformed("asked for " + phase->subject + " in a private run");
  if (!clipper_->takes(terms->clip_norm))
    return malformed("a model with a clip norm that this site does not accept");
  if (!masking_ || terms->task != WorkTerms::kTrain) return open_request(std::move(work), models);

  const auto bare = take_mask(work, models);
  if (!bare) return bare.fault();
  use_mask(work.mask);
  if (masking_->random)
    work.mask = std::make_shared<const Mask>(masking_->random->of(compression_stream(work)));
  return open_request(std::move(work), bare.value());
}

Result<Opened> Journey::open_request(Assignment work, const Parcel& models) {
  const std::int64_t task = work.terms.task;
  if (summing_ && is_summed(task)) return open_summed(std::move(work), models);
  if (summing_ && task != WorkTerms::kScale)
    return malformed("asked for " + handler(task)->subject + ", which no secure sum takes");
  if (auto fault = take_content(work, models)) return *fault;
  return hand_out(std::move(work));
}

Result<Opened> Journey::open_summed(Assignment work, const Parcel& request) {
  const auto parts = SumRequest::decode(request.first.payload);
  if (!parts) return parts.fault();
  const SharedBytes& content = parts.value().content;
  // A stream of deltas knows a model by its checksum.
  const Frame bare =
      setup_.received ? make_frame(request.header(), content) : Frame{request.header(), content};
  if (auto fault = take_content(work, {bare, request.more})) return *fault;
  const bool is_rebuilt = setup_.received && work.model.size() > 0;
  auto sum =
      summing_->begin(work, parts.value(), is_rebuilt ? std::as_bytes(work.model.values) : content.bytes);
  if (!sum) return Opened(bare_answer(work, decline(sum.fault().reason)));
  work.sum = std::move(sum).value();
  return hand_out(std::move(work));
}

std::optional<Fault> Journey::take_content(Assignment& work, const Parcel& models) {
  if (const PhaseHandler* const phase = handler(work.terms.task); phase != nullptr && !phase->takes_model) {
    work.content = models.first.payload;
    return std::nullopt;
  }
  // The model of a phase has its mask inside the content, which a secure sum is bound to.
  const auto bare = masking_ && work.terms.task != WorkTerms::kTrain ? take_mask(work, models) : models;
  if (!bare) return bare.fault();
  auto model = work.mask && masking_->received ? masking_->opened->receive(bare.value()) : receive(models);
  if (!model) return model.fault();
  work.model = std::move(model).value();
  return std::nullopt;
}

Result<Opened> Journey::hand_out(Assignment work) {
  if (work.mask && masking_->received) work.model = masking_->opened->packing().unpacked(work.model.values);
  const PhaseHandler* const phase = handler(work.terms.task);
  if (phase == nullptr && work.state != nullptr && !work.state->failure.empty())
    return Fault{FaultKind::failed, work.state->failure};
  if (phase == nullptr || !phase->answer) return Opened(std::move(work));
  auto answer = reply(work, phase->answer(work));
  if (!answer) return answer.fault();
  return Opened(std::move(answer).value());
}

Result<Parcel> Journey::close(const Assignment& work, Result<Update> update) {
  if (work.terms.task != WorkTerms::kTrain) throw std::logic_error("a phase is answered by reply()");
  if (update && !update.value().on_device && update.value().values.size() != plan_.floats()) {
    throw RunError("an update of " + std::to_string(update.value().values.size()) +
                   " values; the model has " + std::to_string(plan_.floats()));
  }
  auto released = privatize(work, std::move(update));
  if (!released)
    return summing_ && !is_skip(released.fault()) ? concealed(released.fault(), work) : released.fault();
  use_mask(work.mask);
  if (summing_) {
    if (!work.sum) throw std::logic_error("an update without a secure sum");
    return bare_answer(work, summing_->mask(work, std::move(released).value(), residuals(work.state)));
  }
  Rng rng = compression_stream(work);
  // A compressor's warm-up follows the model's round; the answer names the round that was asked for.
  released.value().info.round = work.round_of_schedules();
  CompressedUpdate compressed = compress(up_, plan_, std::move(released).value(), residuals(work.state), rng,
                                         work.terms.method, setup_.encoder.get());
  compressed.info.round = work.round;
  return encode_update_parcel(work.run_id, compressed);
}

Rng Journey::compression_stream(const Assignment& work) const {
  return {seed_, Purpose::compression,
          setup_.stream_of ? setup_.stream_of(work.client) : static_cast<std::uint64_t>(work.client),
          static_cast<std::uint64_t>(work.round)};
}

Result<PrivateUpdate> Journey::privatize(const Assignment& work, Result<Update> update) {
  if (!update && !is_private_) return update.fault();
  Update values = update ? std::move(update).value() : zeros_for(update.fault(), plan_.floats());
  // A foreign loop may have left the mask, and that part must not use up the clip norm.
  if (work.mask) work.mask->clear_outside(values.values);
  values.info.client = work.client;
  values.info.round = work.round;
  values.info.sequence = static_cast<std::uint64_t>(work.round);
  return mechanism_->privatize(clipper_->clip(std::move(values), work.terms.clip_norm));
}

Result<Parcel> Journey::reply(const Assignment& question, Result<CompressedUpdate> answer) {
  if (question.terms.task == WorkTerms::kTrain) throw std::logic_error("training is answered by close()");
  if (!answer && is_skip(answer.fault()))
    return bare_answer(question, question.sum ? decline(kSkipped) : SharedBytes());
  if (!answer) return question.sum ? concealed(answer.fault(), question) : answer.fault();
  if (!summing_) return encode_answer(question, std::move(answer).value());
  if (question.sum) return bare_answer(question, summing_->mask(question, answer.value()));
  summing_->sums().note_scale(question.content);  // the only question beside the sums
  return bare_answer(question, {});
}

// Its header tells nothing of the client's work.
Parcel Journey::bare_answer(const Assignment& work, SharedBytes payload) const {
  if (work.terms.task != WorkTerms::kTrain) return encode_answer(work, {{}, {0, std::move(payload)}});
  const UpdateInfo info{work.client, work.round, static_cast<std::uint64_t>(work.round), 1};
  return encode_update_parcel(work.run_id, {info, {plan_.floats(), std::move(payload)}});
}

void Journey::rewind(ClientId client, Round round) {
  if (setup_.received) setup_.received->rewind(client, round);
  if (masking_ && masking_->received) masking_->received->rewind(client, round);
}

Result<SharedFloats> Journey::receive(const Parcel& models) {
  if (models.frames() != plan_.shards()) return malformed("a model of too few or many ranges");
  if (setup_.received) return setup_.received->receive(models);
  if (plan_.shards() == 1 && base_of(models.first.header) == 0) {
    const auto content = decode_model(models.first);
    if (!content) return content.fault();
    if (auto values = down_.front()->in_place(content.value(), plan_.floats())) return *std::move(values);
  }
  decoded_.resize(plan_.floats());
  for (std::size_t s = 0; s < plan_.shards(); ++s) {
    if (base_of(models[s].header) != 0) return malformed("a difference where models travel as a whole");
    const auto content = decode_model(models[s]);
    if (!content) return content.fault();
    if (auto read = down_[s]->decompress(content.value(), plan_.part(std::span<float>(decoded_), s)); !read)
      return read.fault();
  }
  return SharedFloats{nullptr, decoded_};
}

// Zeros in the client's first round, or if the server has been divided otherwise or has pruned more since.
std::span<float> Journey::residuals(ClientState* state) const {
  if (residual_floats_ == 0) return {};
  std::size_t floats = residual_floats_;
  if (masking_) floats = summing_ ? summing_->state_floats() : up_.front()->state_floats();
  if (state->compression.size() != floats) state->compression.assign(floats, 0.0F);
  return state->compression;
}

Update zeros_for(const Fault& failure, std::size_t floats) {
  if (!is_skip(failure)) log_warning(failure.reason);
  return {{{}, FloatBuffer(floats, 0.0F)}};
}

}  // namespace gossamer
