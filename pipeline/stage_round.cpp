#include "pipeline/stage_round.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/metrics/metrics.h"
#include "pipeline/no_gradient.h"

namespace gossamer {
namespace {

constexpr double kForwardShare = 1.0 / 3;  // in virtual time, a backward pass takes twice as long
// The first random stream for the cuts, clear of the updates' streams, which have the nodes' numbers.
constexpr std::uint64_t kCutStreams = std::uint64_t{1} << 40U;
constexpr std::int64_t kLargestBatch = 1 << 25;

[[noreturn]] void throw_diverged(const std::string& what) {
  throw RunError(divergence(": " + what) + " is not finite; a lower client.lr or scaled features may help");
}

}  // namespace

StageRound::StageRound(StageInbox& inbox, StageContext& context, const StageMessage& command)
    : inbox_(inbox),
      context_(context),
      stage_(*context.stage),
      round_(command.round),
      asked_steps_(std::get<TrainStage>(command.control).steps),
      origin_(context.virtual_time != nullptr ? command.sent : inbox.now()),
      rounding_(context.seed, Purpose::compression, kCutStreams + static_cast<std::uint64_t>(inbox.self),
                static_cast<std::uint64_t>(round_)) {
  stage_.set_randomness(Rng(context.seed, Purpose::dropout,
                            static_cast<std::uint64_t>(inbox.plan.pipeline_of(inbox.self)),
                            static_cast<std::uint64_t>(round_)));
}

StageRound::Progress StageRound::advance() {
  if (!batches_ && !obtain_batch_sizes()) return Progress::waits;
  if (steps_.empty() && !batches_->empty()) plan_steps_until_flush();
  if (!steps_.empty()) return run_step(steps_.front());
  if (!average_weights()) return Progress::waits;
  if (!all_finite(std::as_bytes(stage_.values()))) throw_diverged("a weight");
  return Progress::done;
}

bool StageRound::obtain_batch_sizes() {
  std::vector<std::int64_t> sizes;
  if (context_.source) {
    sizes = context_.source->begin(round_, asked_steps_);
    examples_ = static_cast<double>(context_.source->examples());
  } else {
    if (!inbox_.has(Subject::batches)) return false;
    const StageMessage message = take_message(Subject::batches, 0);
    const auto is_size = [](std::int64_t size) { return size > 0 && size <= kLargestBatch; };
    if (!unpack_resizing(message.content, sizes) || !std::ranges::all_of(sizes, is_size) ||
        message.weight < 1)
      reject_message(inbox_.plan, message, "invalid sizes of batches");
    examples_ = message.weight;
  }
  if (!inbox_.plan.is_last(inbox_.self)) {
    inbox_.send(inbox_.self + 1, {.subject = Subject::batches,
                                  .round = round_,
                                  .weight = examples_,
                                  .content = pack<std::int64_t>(sizes)});
  }
  if (context_.virtual_time != nullptr) {
    example_seconds_ = context_.virtual_time->example_seconds(inbox_.self, context_.blocks, round_,
                                                              static_cast<std::int64_t>(examples_));
  }
  batches_.emplace(sizes.begin(), sizes.end());
  return true;
}

void StageRound::plan_steps_until_flush() {
  const PipelinePlan& plan = inbox_.plan;
  first_ += std::ssize(pieces_);
  pieces_.clear();
  if (plan.schedule == Schedule::pipedream) {
    for (const std::int64_t batch : *batches_) pieces_.push_back({batch, batch, true});
    batches_->clear();
  } else {
    const std::int64_t batch = batches_->front();
    batches_->pop_front();
    for (const std::int64_t size :
         micro_batch_sizes(batch, plan.micro_batches, context_.smallest_micro_batch))
      pieces_.push_back({size, batch, pieces_.empty()});
  }
  for (StageStep step :
       steps_between_flushes(plan.schedule, plan.stage_of(inbox_.self), plan.stages, std::ssize(pieces_))) {
    step.micro_batch += first_;
    steps_.push_back(step);
  }
}

StageRound::Progress StageRound::run_step(const StageStep& step) {
  using Kind = StageStep::Kind;
  const PipelinePlan& plan = inbox_.plan;
  const MicroBatchInfo& work = micro_batch_info(step.micro_batch);
  // Wait for the step's input. Labels need no wait of their own, since they arrive before their activation.
  if (step.kind == Kind::forward && !plan.is_first(inbox_.self) && !inbox_.has(Subject::activation))
    return Progress::waits;
  if (step.kind == Kind::backward && !plan.is_last(inbox_.self) && !inbox_.has(Subject::gradient))
    return Progress::waits;
  if (step.kind == Kind::update && plan.sums_gradients &&
      !advance_ring_mean(stage_.gradient(), static_cast<double>(work.batch_examples)))
    return Progress::waits;

  const Seconds before = inbox_.now();
  Seconds modelled = 0;
  if (step.kind == Kind::update) {
    update_weights();
  } else {
    const bool is_forward = step.kind == Kind::forward;
    modelled = example_seconds_ * static_cast<double>(work.examples) *
               (is_forward ? kForwardShare : 1 - kForwardShare);
    is_forward ? forward(step.micro_batch, modelled) : backward(step.micro_batch, modelled);
  }
  // In virtual time use the modelled duration, since the clock has also waited for the step's input.
  const Seconds end = inbox_.now(), busy = context_.virtual_time != nullptr ? modelled : end - before;
  report_.totals.busy += busy;
  if (report_.spans.size() < StageReport::kMostSpans && busy > 0) {
    report_.spans.push_back({static_cast<std::int32_t>(step.kind),
                             static_cast<std::int32_t>(step.micro_batch), std::max(0.0, end - busy - origin_),
                             end - origin_});
  }
  steps_.pop_front();
  return Progress::moved;
}

void StageRound::forward(std::int64_t number, Seconds modelled) {
  const MicroBatchInfo& work = micro_batch_info(number);
  const bool is_last = inbox_.plan.is_last(inbox_.self);
  LabelledInput batch;
  SharedFloats received;
  if (context_.source) {
    batch = context_.source->next(work.examples);
  } else {
    const StageMessage activation = take_message(Subject::activation, number);
    if (!inbox_.has(Subject::labels) ||
        !unpack_resizing(take_message(Subject::labels, number).content, labels_))
      reject_message(inbox_.plan, activation, "an activation without labels");
    received = decode_floats(activation, context_.activations,
                             static_cast<std::size_t>(work.examples) * floats_in_shape(stage_.shape().input));
    batch = {{work.examples, received.values}, labels_};
  }
  if (!is_last) send(Subject::labels, number, pack(batch.labels));
  MicroBatch micro_batch{static_cast<std::uint64_t>(number), work.begins_batch ? work.batch_examples : 0};
  if (inbox_.plan.schedule == Schedule::pipedream && !is_last) micro_batch.stash_version = updates_;
  const std::span<const float> output = stage_.forward(micro_batch, batch.input);
  inbox_.advance_clock(modelled);
  report_.samples += work.examples;
  if (!is_last) return send(Subject::activation, number, context_.activations.encode(output, rounding_));
  const float share = static_cast<float>(work.examples) / static_cast<float>(work.batch_examples);
  const float loss = stage_.loss(micro_batch.id, batch.labels, share);
  if (!std::isfinite(loss)) throw_diverged("the loss");
  loss_sum_ += static_cast<double>(loss) * static_cast<double>(work.examples);
}

void StageRound::backward(std::int64_t number, Seconds modelled) {
  SharedFloats grad_output;
  if (!inbox_.plan.is_last(inbox_.self)) {
    grad_output = decode_floats(
        take_message(Subject::gradient, number), context_.gradients,
        static_cast<std::size_t>(micro_batch_info(number).examples) * floats_in_shape(stage_.shape().output));
  }
  const std::span<const float> grad_input =
      stage_.backward(static_cast<std::uint64_t>(number), grad_output.values);
  inbox_.advance_clock(modelled);
  if (!inbox_.plan.is_first(inbox_.self))
    send(Subject::gradient, number, context_.gradients.encode(grad_input, rounding_));
}

void StageRound::update_weights() {
  const std::span<const float> gradient = stage_.gradient();
  context_.optimizer->begin_step();
  std::size_t begin = 0;
  const auto step_until = [&](std::size_t end) {
    if (begin == end) return;
    context_.optimizer->step(stage_.values().subspan(begin, end - begin),
                             gradient.subspan(begin, end - begin), begin);
  };
  for (const TensorSpec& tensor : stage_.layout()->tensors()) {
    if (tensor.role != TensorRole::parameter) break;
    if (!is_no_gradient_marker(gradient.subspan(tensor.offset, tensor.size))) continue;
    step_until(tensor.offset);
    begin = tensor.offset + tensor.size;
  }
  step_until(gradient.size());
  stage_.clear_gradient();
  ++updates_;
}

bool StageRound::advance_ring_mean(std::span<float> values, double weight) {
  if (!inbox_.plan.has_ring() || values.empty()) return true;
  if (!mean_) mean_.emplace(inbox_, round_, values, weight);
  if (!mean_->advance()) return false;
  report_.totals.bytes_up += mean_->sent_bytes();
  mean_.reset();
  return true;
}

// Averages parameters and buffers, but not frozen tensors, over the ring. Returns whether it is done.
bool StageRound::average_weights() {
  const PipelinePlan& plan = inbox_.plan;
  const ParameterLayout& layout = *stage_.layout();
  const double weight = plan.weighs_by_examples && !plan.sums_gradients ? examples_ : 1;
  has_mixed_parameters_ = has_mixed_parameters_ || plan.sums_gradients ||
                          advance_ring_mean(stage_.values().first(layout.parameter_count()), weight);
  if (!has_mixed_parameters_) return false;
  const auto buffer = std::ranges::find(layout.tensors(), TensorRole::buffer, &TensorSpec::role);
  return buffer == layout.tensors().end() ||
         advance_ring_mean(stage_.values().subspan(buffer->offset), weight);
}

StageMessage StageRound::take_message(Subject subject, std::int64_t number) {
  StageMessage message = inbox_.take(subject);
  if (message.round != round_ || message.index != number)
    reject_message(inbox_.plan, message, "a message out of turn");
  return message;
}

SharedFloats StageRound::decode_floats(const StageMessage& message, CutCodec& codec,
                                       std::size_t floats) const {
  if (message.content.elements != floats)
    reject_message(inbox_.plan, message, "a micro-batch of another size");
  auto values = codec.decode(message.content, floats);
  if (!values) reject_message(inbox_.plan, message, values.fault().reason);
  return std::move(values).value();
}

void StageRound::send(Subject subject, std::int64_t number, Compressed content) {
  const bool goes_back = subject == Subject::gradient;
  StageMessage message{.subject = subject, .round = round_, .index = number, .content = std::move(content)};
  (goes_back ? report_.totals.bytes_down : report_.totals.bytes_up) += message.traffic_bytes();
  inbox_.send(inbox_.self + (goes_back ? -1 : 1), std::move(message));
}

StageReport StageRound::report() {
  report_.totals.end = inbox_.now() - origin_;
  report_.totals.peak_rss_mb = peak_rss_mb();
  report_.weight = examples_;
  if (report_.samples > 0) report_.train_loss = loss_sum_ / static_cast<double>(report_.samples);
  return report_;
}

}  // namespace gossamer
