#include "pipeline/split/device.h"

#include <algorithm>
#include <cmath>
#include <stdexcept>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/errors/data_error.h"
#include "privacy/clip.h"
#include "privacy/noise/noise.h"

namespace gossamer {
namespace {

struct EdgeCancelled : std::exception {};

// Returns the size of a batch's next part. It avoids a part of one example, which batch norm cannot train on.
std::int64_t next_batch_part_size(std::int64_t left) {
  return left == SplitPlan::kMostExamples + 1 ? left - 2 : std::min(left, SplitPlan::kMostExamples);
}

template <class Value>
std::span<const Value> row_of(std::span<const Value> rows, std::size_t row, std::size_t count) {
  return rows.subspan(row * (rows.size() / count), rows.size() / count);
}

}  // namespace

FloatBuffer private_activations(ModelStage& lower, const StageInput& input, std::size_t floats,
                                const PrivacyPlan& privacy, NoiseSource& noise) {
  const auto examples = static_cast<std::size_t>(input.examples);
  FloatBuffer values(examples * floats, 0.0F);
  for (std::size_t i = 0; i < examples; ++i) {
    const std::span<float> row = std::span(values).subspan(i * floats, floats);
    try {
      const auto output =
          lower.evaluate({1, row_of(input.floats, i, examples), row_of(input.tokens, i, examples)});
      if (output.size() == floats) std::ranges::copy(output, row.begin());
    } catch (const std::exception&) {
      // Keep the zeros, since a failure would reveal something about the example.
    }
    clip_to(NoiseKind::gaussian, privacy.clip_norm, row);
  }
  if (privacy.noise_multiplier > 0)
    add_gaussian_noise(values, privacy.noise_multiplier * 2 * privacy.clip_norm, noise);
  return values;
}

// The state of one round of training with the edge server.
struct SplitDevice::EdgeRound {
  const Assignment& work;
  const AskEdge& ask;
  std::unique_ptr<NoiseSource> noise{};  // set in a private run
  std::uint64_t sequence = 0;
  double loss = 0;  // the loss in the last answer
  bool is_asking = false;
};

SplitDevice::SplitDevice(const Options& options, SplitPlan plan, DeviceStages stages, MakeSource make_source)
    : plan_(std::move(plan)),
      privacy_(privacy_plan(options)),
      make_source_(std::move(make_source)),
      lower_(options, std::move(stages.lower), *plan_.device_layout),
      wire_(options, plan_.shape, CutFrameCodec::Side::device),
      journey_(options, plan_.device_layout) {
  if (privacy_.is_private() && (!plan_.is_frozen || plan_.head || plan_.exit))
    throw std::logic_error("a private device trains nothing");
  if (stages.head) head_.emplace(options, std::move(stages.head), *plan_.device_layout);
  if (stages.exit) exit_.emplace(options, std::move(stages.exit), *plan_.device_layout);
}

std::vector<SplitLearner*> SplitDevice::learners() {
  std::vector<SplitLearner*> all;
  if (!plan_.is_frozen) all.push_back(&lower_);
  if (head_) all.push_back(&*head_);
  if (exit_) all.push_back(&*exit_);
  return all;
}

std::optional<Result<Update>> SplitDevice::train(const Assignment& work, const AskEdge& ask) {
  EdgeRound edge{work, ask};
  try {
    return train_batches(work, edge);
  } catch (const EdgeCancelled&) {
    return std::nullopt;
  } catch (const DataError&) {
    throw;
  } catch (const std::exception& error) {
    if (edge.is_asking) throw;
    const std::string who = "client " + std::to_string(work.client) + ", round " + std::to_string(work.round);
    const std::string cause = first_line_of(error);
    return Fault{FaultKind::failed, cause.starts_with(who) ? cause : who + ": " + cause, -1,
                 dynamic_cast<const Error*>(&error) != nullptr ? FailureCode::none : FailureCode::raised};
  }
}

Result<Parcel> SplitDevice::take_part(const Parcel& model, const AskEdge& ask) {
  auto opened = journey_.open(model, nullptr);
  if (!opened) return opened.fault();
  const Assignment& work = std::get<Assignment>(opened.value());
  auto update = train(work, ask);
  if (!update) return Fault{FaultKind::timeout, "cancelled by the edge"};
  return journey_.close(work, *std::move(update));
}

Update SplitDevice::train_batches(const Assignment& work, EdgeRound& edge) {
  const std::vector<SplitLearner*> trained = learners();
  if (plan_.is_frozen) lower_.begin(work.model.values, work.client, work.round);
  for (SplitLearner* learner : trained) learner->begin(work.model.values, work.client, work.round);
  if (privacy_.is_private())
    edge.noise = make_noise_source(privacy_, static_cast<std::uint64_t>(work.client),
                                   static_cast<std::uint64_t>(work.round));

  const std::unique_ptr<BatchSource> source = make_source_(work.client);
  Update update{{{}, FloatBuffer(plan_.device_layout->size(), 0.0F)}};
  double loss_sum = 0;
  // Ignore the request's number of steps, since epsilon counts the configured number.
  const auto batches = source->examples() > 0 ? source->begin(work.round, 0) : std::vector<std::int64_t>();
  for (const std::int64_t batch : batches) {
    for (std::int64_t left = batch; left > 0;) {
      const std::int64_t examples = next_batch_part_size(left);
      const MicroBatch place{.begins_batch_of = left == batch ? batch : 0};
      loss_sum += static_cast<double>(train_part(source->next(examples), place, batch, edge)) *
                  static_cast<double>(examples);
      left -= examples;
    }
    for (SplitLearner* learner : trained) learner->step();
    update.info.samples += batch;
  }
  for (SplitLearner* learner : trained) learner->write_update(work.model.values, update.values);
  if (!std::isfinite(loss_sum) || !all_finite(std::as_bytes(std::span(update.values))))
    throw RunError(divergence("; a lower client.lr or scaled features may help"));
  update.info.weight = static_cast<double>(source->examples());
  if (update.info.samples > 0) update.info.train_loss = loss_sum / static_cast<double>(update.info.samples);
  return update;
}

// Trains on one part of a batch. Returns the mean loss of the model's own output, not the early exit's.
float SplitDevice::train_part(const LabelledInput& part, const MicroBatch& place, std::int64_t batch,
                              EdgeRound& edge) {
  const std::int64_t examples = part.input.examples;
  const float share = static_cast<float>(examples) / static_cast<float>(batch);
  ModelStage& lower = lower_.stage();
  FloatBuffer noisy;
  std::span<const float> cut;
  if (privacy_.is_private()) {
    noisy = private_activations(lower, part.input, plan_.cut_floats, privacy_, *edge.noise);
    cut = noisy;
  } else {
    cut = plan_.is_frozen ? lower.evaluate(part.input) : lower.forward(place, part.input);
  }

  FrameHeader header{
      .type = FrameType::activation, .weight = static_cast<double>(batch), .samples = examples};
  const std::size_t returned = plan_.is_frozen ? 0 : plan_.cut_floats;
  DecodedCutFrame of_cut;
  float loss = 0;
  if (head_) {
    const DecodedCutFrame top = exchange(edge, header, cut, {}, FrameType::activation, plan_.upper_floats);
    ModelStage& head = head_->stage();
    head.forward(place, {examples, top.values.values});
    loss = head.loss(0, part.labels, share);
    header.type = FrameType::gradient;
    of_cut = exchange(edge, header, head.backward(0, {}), {}, FrameType::gradient, returned);
  } else {
    of_cut = exchange(edge, header, cut, part.labels, FrameType::gradient, returned);
    loss = static_cast<float>(edge.loss);
  }

  std::span<const float> gradient = of_cut.values.values;
  FloatBuffer sum;
  if (exit_) {
    ModelStage& exit = exit_->stage();
    exit.forward(place, {examples, cut});
    exit.loss(0, part.labels, share * plan_.exit_weight);
    const std::span<const float> of_exit = exit.backward(0, {});
    sum.resize(gradient.size());
    std::transform(gradient.begin(), gradient.end(), of_exit.begin(), sum.begin(), std::plus<>());
    gradient = sum;
  }
  if (!plan_.is_frozen) lower.backward(0, gradient);
  return loss;
}

DecodedCutFrame SplitDevice::exchange(EdgeRound& edge, FrameHeader header, std::span<const float> values,
                                      std::span<const std::int64_t> labels, FrameType expected,
                                      std::size_t floats) {
  const auto coding_of = [](FrameType type) {
    return type == FrameType::activation ? CutFrameCodec::Coding::activations
                                         : CutFrameCodec::Coding::gradients;
  };
  header.run_id = edge.work.run_id;
  header.client = edge.work.client;
  header.round = edge.work.round;
  header.sequence = edge.sequence++;
  const Frame question = wire_.pack(header, coding_of(header.type), values, labels);
  edge.is_asking = true;
  const std::optional<Frame> answer = edge.ask(question);
  edge.is_asking = false;
  if (!answer) throw EdgeCancelled();
  if (const auto reason = reason_of_refusal(*answer)) {
    if (reason->empty()) throw EdgeCancelled();
    throw RunError(*reason);
  }
  if (answer->header.type != expected || answer->header.samples != header.samples)
    throw RunError("the edge's answer does not fit the question");
  auto content = wire_.unpack(*answer, coding_of(expected), floats);
  if (!content) throw RunError("the edge's answer is invalid: " + content.fault().reason);
  edge.loss = answer->header.train_loss;
  return std::move(content).value();
}

}  // namespace gossamer
