#include "client/journey.h"

#include <stdexcept>
#include <utility>

#include "comms/codec.h"
#include "comms/topologies/topology.h"
#include "core/error.h"
#include "core/logging.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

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
  up_ = one_a_shard(up_compressors(), options, plan_);
  down_ = one_a_shard(down_compressors(), options, plan_);
  if (!setup_.received && sends_differences(options))
    setup_.received = std::make_shared<ReceivedModels>(options, plan_);
  for (const auto& compressor : up_) residual_floats_ += compressor->state_floats();
}

void Journey::handle(std::int64_t task, PhaseHandler handler) { handlers_[task] = std::move(handler); }

const PhaseHandler* Journey::handler(std::int64_t task) const {
  const auto found = handlers_.find(task);
  return found == handlers_.end() ? nullptr : &found->second;
}

Result<Opened> Journey::open(const Parcel& models, ClientState* state) {
  const FrameHeader& header = models.header();
  const auto terms = terms_of(header, up_.empty() ? 0 : up_.front()->choices());
  if (!terms) return malformed("a model that asks for an update by an unknown method");
  Assignment work{header.client, header.round, *terms, {}, {}, header.notes, state, header.run_id};
  const PhaseHandler* const phase = handler(terms->task);
  if (phase == nullptr && terms->task != WorkTerms::kTrain) return malformed("a request for an unknown task");
  if (phase != nullptr && is_private_) return malformed("asked for " + phase->subject + " in a private run");
  if (!clipper_->takes(terms->clip_norm)) return malformed("a model with a clip norm that is none here");

  if (phase == nullptr || phase->takes_model) {
    auto model = receive(models);
    if (!model) return model.fault();
    work.model = std::move(model).value();
  } else {
    work.content = models.first.payload;
  }
  if (phase == nullptr && state != nullptr && !state->failure.empty())
    return Fault{FaultKind::failed, state->failure};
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
  if (!released) return released.fault();
  Rng rng(seed_, Purpose::compression,
          setup_.stream_of ? setup_.stream_of(work.client) : static_cast<std::uint64_t>(work.client),
          static_cast<std::uint64_t>(work.round));
  // A compressor's warm-up follows the model's round; the answer names the round that was asked for.
  released.value().info.round = work.round_of_schedules();
  CompressedUpdate compressed = compress(up_, plan_, std::move(released).value(), residuals(work.state), rng,
                                         work.terms.method, setup_.encoder.get());
  compressed.info.round = work.round;
  return encode_update_parcel(work.run_id, compressed);
}

Result<PrivateUpdate> Journey::privatize(const Assignment& work, Result<Update> update) {
  if (!update && !is_private_) return update.fault();
  Update values = update ? std::move(update).value() : zeros_for(update.fault(), plan_.floats());
  values.info.client = work.client;
  values.info.round = work.round;
  values.info.sequence = static_cast<std::uint64_t>(work.round);
  return mechanism_->privatize(clipper_->clip(std::move(values), work.terms.clip_norm));
}

Result<Parcel> Journey::reply(const Assignment& question, Result<CompressedUpdate> answer) {
  if (question.terms.task == WorkTerms::kTrain) throw std::logic_error("training is answered by close()");
  if (!answer) return answer.fault();
  UpdateInfo& info = answer.value().info;
  info.client = question.client;
  info.round = question.round;
  info.sequence = static_cast<std::uint64_t>(question.terms.steps);  // the number of the phase's poll
  info.notes.set(AnswerNote{question.terms.task});
  return encode_update_parcel(question.run_id, answer.value());
}

void Journey::rewind(ClientId client, Round round) {
  if (setup_.received) setup_.received->rewind(client, round);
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

// Zeros in the client's first round, or if the server has been divided otherwise since.
std::span<float> Journey::residuals(ClientState* state) const {
  if (residual_floats_ == 0) return {};
  if (state->compression.size() != residual_floats_) state->compression.assign(residual_floats_, 0.0F);
  return state->compression;
}

Update zeros_for(const Fault& failure, std::size_t floats) {
  log_warning(failure.reason);
  return {{{}, FloatBuffer(floats, 0.0F)}};
}

}  // namespace gossamer
