#include "client/trainers/device_trainer.h"

#include <torch/torch.h>

#include <utility>

#include "client/device.h"
#include "core/optimizers/selective_decay.h"
#include "client/trainers/batches/client_batches.h"
#include "client/trainers/foreign_state.h"
#include "client/trainers/gradients/gradients.h"
#include "core/optimizers/learning_rate.h"
#include "compression/compressor.h"
#include "core/error.h"
#include "core/settings/kept_momentum.h"
#include "models/on_device.h"

namespace gossamer {
namespace {

at::Tensor view_of(std::span<const float> values) {
  return at::from_blob(const_cast<float*>(values.data()), {static_cast<std::int64_t>(values.size())},
                       at::kFloat);
}

class DeviceTrainer final : public LocalTrainer {
 public:
  DeviceTrainer(const Options& options, std::unique_ptr<Model> model, at::Device device);
  Update train(std::span<const float> global, const TrainTask& task) override;

 private:
  struct Settings {
    BatchSettings batches;
    std::int64_t epochs, steps;
    LearningRate rates;
    double weight_decay, momentum;
    bool decay_all, nesterov;
    double clip_norm;  // 0: no clipping
    bool keeps_momentum;
    Precision precision;
  };
  void begin(const TrainTask& task);
  // The velocity, as LocalWork keeps it in the task's state.
  static void resume(const TrainTask& task, const at::Tensor& velocity);
  static void keep(TrainingState& state, const at::Tensor& velocity);
  std::int64_t steps(const TrainTask& task) const;
  at::Tensor part_of(const at::Tensor& flat, std::size_t tensor) const;
  void compute_gradient(const at::Tensor& loss_sum);
  void clip_gradient();
  void descend(const at::Tensor& velocity);

  Settings settings_;
  std::unique_ptr<Model> model_;
  at::Device device_;
  Minibatches batches_;
  bool has_batches_ = false;
  double rate_ = 0;  // of this round
  std::int64_t samples_ = 0;
};

DeviceTrainer::DeviceTrainer(const Options& options, std::unique_ptr<Model> model, at::Device device)
    : settings_{BatchSettings(options),
                options.integer("client.local_epochs"),
                options.integer("client.local_steps"),
                LearningRate(options),
                options.real("client.weight_decay"),
                options.real("client.momentum"),
                options.flag("client.decay_all"),
                options.flag("client.nesterov"),
                options.real("client.clip_gradients"),
                keeps_momentum(options),
                precision_of(options)},
      model_(std::move(model)),
      device_(device) {
  check_batches(settings_.batches, *model_);
}

// Nothing stays on the device but the update.
Update DeviceTrainer::train(std::span<const float> global, const TrainTask& task) {
  std::ranges::copy(global, model_->values().begin());
  begin(task);
  const OnDevice there(*model_, device_, settings_.precision);
  const auto floats = at::TensorOptions(device_).dtype(at::kFloat);
  const at::Tensor change = at::zeros({std::ssize(global)}, floats);
  for (std::size_t i = 0; i < model_->tensors().size(); ++i) part_of(change, i).sub_(model_->tensors()[i].detach());
  const at::Tensor loss_sum = at::zeros({}, floats.dtype(at::kDouble));
  at::Tensor velocity;
  if (settings_.momentum != 0) velocity = at::zeros({static_cast<std::int64_t>(model_->layout()->parameter_count())}, floats);
  const bool keeps_state = settings_.keeps_momentum && task.state != nullptr;
  if (keeps_state && !task.state->empty()) resume(task, velocity);
  for (std::int64_t done = 0; task.goes_on(done, steps(task)); ++done) {
    if (task.called_off && task.called_off()) throw WorkCalledOff();
    compute_gradient(loss_sum);
    descend(velocity);
  }
  if (keeps_state) keep(*task.state, velocity);
  for (std::size_t i = 0; i < model_->tensors().size(); ++i) part_of(change, i).add_(model_->tensors()[i].detach());
  Update update;
  update.info.client = task.client;
  update.info.round = task.round;
  update.info.weight = static_cast<double>(task.examples->size());
  update.info.samples = samples_;
  update.info.train_loss = samples_ == 0 ? 0 : loss_sum.item<double>() / static_cast<double>(samples_);
  update.on_device = as_device_floats(change);
  return update;
}

at::Tensor DeviceTrainer::part_of(const at::Tensor& flat, std::size_t tensor) const {
  const TensorSpec& spec = model_->layout()->tensors()[tensor];
  return flat.narrow(0, static_cast<std::int64_t>(spec.offset), static_cast<std::int64_t>(spec.size)).view(spec.shape);
}

void DeviceTrainer::begin(const TrainTask& task) {
  if (at::get_num_threads() != 1) at::set_num_threads(1);
  samples_ = 0;
  rate_ = settings_.rates.at(task.round_of_schedules());
  const auto round = static_cast<std::uint64_t>(task.round);
  has_batches_ = start_batches(batches_, settings_.batches, task, *model_);
  if (settings_.batches.prefetches) batches_.prefetch(steps(task));
  model_->set_training(true);
  model_->set_randomness(Rng(settings_.batches.seed, Purpose::dropout, task.stream_key(), round));
}

void DeviceTrainer::resume(const TrainTask& task, const at::Tensor& velocity) {
  const FloatBuffer& kept = task.state->front();
  if (task.state->size() != 2 || std::ssize(kept) != velocity.numel()) throw ForeignState(task.client);
  velocity.copy_(view_of(kept));
}

void DeviceTrainer::keep(TrainingState& state, const at::Tensor& velocity) {
  state.assign({FloatBuffer(static_cast<std::size_t>(velocity.numel())), FloatBuffer(1, 0.0F)});
  view_of(state[0]).copy_(velocity);
}

std::int64_t DeviceTrainer::steps(const TrainTask& task) const {
  if (!has_batches_) return 0;
  if (task.steps > 0) return task.steps;
  return settings_.steps > 0 ? settings_.steps : settings_.epochs * batches_.batches_per_epoch();
}

// Nothing in it waits for the device but the copies of batches.
void DeviceTrainer::compute_gradient(const at::Tensor& loss_sum) {
  double counted = 0;  // the share of the batch's labels that is not ignored
  bool has_ignored = false;
  for (bool last = false; !last;) {
    const Minibatches::Part& part = batches_.next();
    const at::Tensor loss = loss_in(settings_.precision, *model_, part.features.to(device_), part.labels.to(device_));
    const bool is_whole = part.first && part.last;
    const double share = is_whole ? 1 : part.counted / static_cast<double>(part.batch_examples);
    counted += share;
    has_ignored |= !is_whole && part.counted != static_cast<float>(part.examples);
    (share == 1 ? loss : loss * share).backward();
    loss_sum.add_(loss.detach(), static_cast<double>(part.examples));
    samples_ += part.examples;
    last = part.last;
  }
  for (const at::Tensor& parameter : model_->parameters()) {
    const at::Tensor& gradient = dense_gradient(parameter);
    if (has_ignored && counted > 0 && gradient.defined()) gradient.div_(counted);
  }
}

void DeviceTrainer::clip_gradient() {
  std::vector<at::Tensor> gradients, norms;
  for (const at::Tensor& parameter : model_->parameters()) {
    if (!parameter.grad().defined()) continue;
    gradients.push_back(parameter.grad());
    norms.push_back(parameter.grad().norm());
  }
  const at::Tensor factor = (settings_.clip_norm / at::stack(norms).norm()).clamp_max(1);
  for (const at::Tensor& gradient : gradients) gradient.mul_(factor);
}

// As core/optimizers/sgd.cpp.
void DeviceTrainer::descend(const at::Tensor& velocity) {
  const at::NoGradGuard no_grad;
  if (settings_.clip_norm > 0) clip_gradient();
  for (std::size_t i = 0; i < model_->parameters().size(); ++i) {
    const at::Tensor& w = model_->parameters()[i];
    at::Tensor step = std::exchange(w.mutable_grad(), {});
    if (!step.defined()) continue;
    if (settings_.weight_decay != 0 && (settings_.decay_all || is_weight(model_->layout()->tensors()[i])))
      step.add_(w, settings_.weight_decay);
    if (velocity.defined()) {
      const at::Tensor own = part_of(velocity, i).mul_(settings_.momentum).add_(step);
      step = settings_.nesterov ? step.add_(own, settings_.momentum) : own;
    }
    w.sub_(step, rate_);
  }
}

}  // namespace

std::unique_ptr<LocalTrainer> make_device_trainer(const Options& options, std::unique_ptr<Model> model,
                                                  at::Device device) {
  return std::make_unique<DeviceTrainer>(options, std::move(model), device);
}

}  // namespace gossamer
