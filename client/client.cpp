#include "client/client.h"

#include <cstring>
#include <vector>

#include "client/attacks/attack.h"
#include "client/datasets/shared_scale.h"
#include "client/device.h"
#include "client/evaluator.h"
#include "client/trainers/federated_model.h"
#include "client/trainers/training_checks.h"
#include "comms/codec.h"
#include "comms/topologies/topology.h"
#include "core/site_report.h"
#include "core/work_terms.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

bool has_server(const Options& options) {
  return kind_of_topology(options.text("topology.name")) == TopologyKind::server;
}

// Peers need none: their exchange is compressed, which comes after this journey.
std::vector<std::unique_ptr<Compressor>> on_this_journey(const CompressorRegistry& registry,
                                                         const Options& options, const ShardPlan& plan) {
  if (!has_server(options)) return {};
  return one_a_shard(registry, options, plan);
}

// Without the examples.
TrainTask task_of(const FrameHeader& model, ClientState* state, std::function<bool()> called_off) {
  const auto terms = model.notes.get_or_default<WorkTerms>();
  TrainTask task;
  task.client = model.client;
  task.round = model.round;
  task.state = state == nullptr ? nullptr : &state->training;
  task.called_off = std::move(called_off);
  task.steps = terms.steps;
  task.model_round = terms.model_round;
  return task;
}

}  // namespace

Client::Client(const Options& options, const FederatedData& data, std::shared_ptr<ReceivedModels> received)
    : Client(options, data, make_federated_model(options, data.shape()), std::move(received)) {}

Client::Client(const Options& options, const FederatedData& data, std::unique_ptr<Model> model,
               std::shared_ptr<ReceivedModels> received)
    : data_(data),
      is_private_(privacy_plan(options).is_private()),
      seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
      model_(*model),
      personal_(model_),
      training_(options, with_personal_layers(personal_, with_attack(options, data,
                                                                     algorithms().make(options)->make_trainer(
                                                                         options, std::move(model))))),
      clipper_(make_clipper(options, *model_.layout())),
      mechanism_(make_mechanism(options, *model_.layout())),
      plan_(*model_.layout(), options.integer("server.shards")),
      trainer_keeps_state_(trainer_keeps_state(options)),
      up_(on_this_journey(up_compressors(), options, plan_)),
      down_(on_this_journey(down_compressors(), options, plan_)),
      encoder_(has_server(options) ? make_device_encoder(options, model_.layout()->size()) : nullptr),
      received_(std::move(received)),
      class_weights_(options, data.shape()) {
  if (!received_ && has_server(options) && sends_differences(options))
    received_ = std::make_shared<ReceivedModels>(options, plan_);
  for (const auto& compressor : up_) compressor_floats_ += compressor->state_floats();
}

Result<Parcel> Client::take_part(const Parcel& models, ClientState* state, std::function<bool()> called_off) {
  const ClientId client = models.header().client;
  const Round round = models.header().round;
  const std::int64_t task = models.header().notes.get_or_default<WorkTerms>().task;
  if (task == WorkTerms::kMeasure || task == WorkTerms::kScale) return agree_on_scale(models, task);

  const auto model = receive(models);
  if (!model) return model.fault();
  const auto terms = terms_of(models.header(), up_.front()->choices());
  if (!terms) return malformed("a model that asks for an update by an unknown method");
  if (!clipper_->takes(terms->clip_norm)) return malformed("a model with a clip norm that is none here");
  if (terms->task == WorkTerms::kEvaluate) return evaluate(models.header(), model.value().values, state);
  if (terms->task != WorkTerms::kTrain) return malformed("a request for an unknown task");
  if (state != nullptr && !state->failure.empty()) return Fault{FaultKind::failed, state->failure};
  const TrainTask work = task_of(models.header(), state, std::move(called_off));
  auto trained = train(model.value().values, work, terms->clip_norm);
  if (!trained) return trained.fault();
  Rng rng(seed_, Purpose::compression, training_.stream_of(client, data_), static_cast<std::uint64_t>(round));
  // A compressor's warm-up follows the model's round; the answer names the round that was asked for.
  trained.value().info.round = work.round_of_schedules();
  CompressedUpdate compressed =
      compress(up_, plan_, std::move(trained).value(), residuals(state), rng, terms->method, encoder_.get());
  compressed.info.round = round;
  return encode_update_parcel(models.header().run_id, compressed);
}

Result<PrivateUpdate> Client::train(std::span<const float> model, TrainTask task, double clip_norm) {
  task.examples = data_.client(task.client);
  model_.set_class_weights(class_weights_.of(task.client, *task.examples));
  auto trained = training_.train(model, task);
  if (!trained) return trained.fault();
  Update update = std::move(trained).value();
  update.info.client = task.client;
  update.info.round = task.round;
  update.info.sequence = static_cast<std::uint64_t>(task.round);
  ClippedUpdate clipped = clipper_->clip(std::move(update), clip_norm);
  return mechanism_->privatize(std::move(clipped));
}

// A private run says no more of the client's examples than its updates do.
Result<Parcel> Client::evaluate(const FrameHeader& work, std::span<const float> model,
                                const ClientState* state) {
  if (is_private_) return malformed("asked for an evaluation in a private run");
  Evaluator evaluator(model_, data_.test_of(work.client));
  evaluator.load(model);
  personal_.put(state == nullptr ? nullptr : &state->training, work.client, model_.values());
  CompressedUpdate answer;
  answer.info.client = work.client;
  answer.info.round = work.round;
  answer.info.notes.set(AnswerNote{WorkTerms::kEvaluate});
  const SiteReport report{data_.name_of(work.client), in_units(evaluator.evaluate(), data_, work.client)};
  answer.info.notes.set(AccuracyReport::of(report.evaluation));
  answer.content.payload = SharedBytes::of(report.encode());
  return encode_update_parcel(work.run_id, answer);
}

Result<Parcel> Client::agree_on_scale(const Parcel& question, std::int64_t task) const {
  const SharedScale* const scale = data_.shared_scale();
  if (scale == nullptr) return malformed("asked for a scale of features, which are not scaled together here");
  const FrameHeader& header = question.header();
  CompressedUpdate answer;
  answer.info.client = header.client;
  answer.info.round = header.round;
  answer.info.notes.set(AnswerNote{task});
  if (task == WorkTerms::kMeasure) {
    answer.content = scale->measure(header.client).encode();
  } else {
    const auto payload = question.first.payload.bytes;
    std::vector<float> values(payload.size() / sizeof(float));
    std::memcpy(values.data(), payload.data(), values.size() * sizeof(float));
    if (!scale->settle(values)) return malformed("a scale that does not fit the features here");
  }
  return encode_update_parcel(header.run_id, answer);
}

Result<SharedFloats> Client::receive(const Parcel& models) {
  if (models.frames() != plan_.shards()) return malformed("a model of too few or many ranges");
  if (received_) return received_->receive(models);
  if (plan_.shards() == 1 && base_of(models.first.header) == 0) {
    const auto content = decode_model(models.first);
    if (!content) return content.fault();
    if (auto values = down_.front()->in_place(content.value(), plan_.floats())) return *std::move(values);
  }
  global_.resize(plan_.floats());
  for (std::size_t s = 0; s < plan_.shards(); ++s) {
    if (base_of(models[s].header) != 0) return malformed("a difference where models travel as a whole");
    const auto content = decode_model(models[s]);
    if (!content) return content.fault();
    if (auto read = down_[s]->decompress(content.value(), plan_.part(std::span<float>(global_), s)); !read)
      return read.fault();
  }
  return SharedFloats{nullptr, global_};
}

void Client::rewind(ClientId client, Round round) {
  if (received_) received_->rewind(client, round);
}

void Client::go_on(const FrameHeader& model, ClientState* state, std::function<bool()> called_off) {
  TrainTask task = task_of(model, state, std::move(called_off));
  task.examples = data_.client(model.client);
  model_.set_class_weights(class_weights_.of(task.client, *task.examples));
  const auto failure = training_.go_on(task);
  if (failure && state != nullptr) state->failure = failure->reason;
}

// Zeros in the client's first round, or where the server has been divided otherwise since.
std::span<float> Client::residuals(ClientState* state) const {
  if (compressor_floats_ == 0) return {};
  if (state->compression.size() != compressor_floats_) state->compression.assign(compressor_floats_, 0.0F);
  return state->compression;
}

}  // namespace gossamer
