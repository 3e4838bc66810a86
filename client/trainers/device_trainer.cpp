#include "client/trainers/device_trainer.h"

#include <torch/torch.h>

#include <utility>

#include "client/device.h"
#include "client/optimizers/selective_decay.h"
#include "client/trainers/client_batches.h"
#include "client/trainers/foreign_state.h"
#include "client/trainers/learning_rate.h"
#include "core/error.h"
#include "core/kept_momentum.h"

namespace gossamer {
namespace {

// The model's tensors are views into the flat vector on the device for as long as this lives.
class Moved {
 public:
  Moved(Model& model, const at::Tensor& flat, const at::Tensor& gradient) : model_(model) {
    model_.move_to(flat);
    for (std::size_t i = 0; i < model_.parameters().size(); ++i) {
      const TensorSpec& spec = model_.layout()->tensors()[i];
      model_.parameters()[i].mutable_grad() =
          gradient.narrow(0, static_cast<std::int64_t>(spec.offset), static_cast<std::int64_t>(spec.size))
              .view(spec.shape);
    }
  }
  ~Moved() { model_.return_to_values(); }
  Moved(const Moved&) = delete;
  Moved& operator=(const Moved&) = delete;

 private:
  Model& model_;
};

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
    bool nesterov;
    double clip_norm;  // 0: no clipping
    bool keeps_momentum;
  };
  void begin(const TrainTask& task);
  // The velocity, as LocalWork keeps it in the task's state.
  void resume(const TrainTask& task);
  void keep(TrainingState& state) const;
  std::int64_t steps(const TrainTask& task) const;
  void step();
  void descend();

  Settings settings_;
  std::unique_ptr<Model> model_;
  at::Device device_;
  at::Tensor global_, weights_;     // [layout.size()]
  at::Tensor gradient_, velocity_;  // [layout.parameter_count()]
  at::Tensor decay_;                // of each parameter, if it differs between them
  at::Tensor loss_sum_;             // a double
  Minibatches batches_;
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
                options.flag("client.nesterov"),
                options.real("client.clip_gradients"),
                keeps_momentum(options)},
      model_(std::move(model)),
      device_(device) {
  check_batches(settings_.batches, *model_);
  const auto floats = static_cast<std::int64_t>(model_->layout()->size());
  const auto trained = static_cast<std::int64_t>(model_->layout()->parameter_count());
  const auto on_device = at::TensorOptions(device_).dtype(at::kFloat);
  global_ = at::empty({floats}, on_device);
  weights_ = at::empty({floats}, on_device);
  gradient_ = at::zeros({trained}, on_device);
  if (settings_.momentum != 0) velocity_ = at::zeros({trained}, on_device);
  if (settings_.weight_decay != 0 && !options.flag("client.decay_all")) {
    decay_ = at::zeros({trained}, on_device);
    for (const TensorSpec& tensor : model_->layout()->tensors()) {
      if (tensor.role == TensorRole::parameter && is_weight(tensor))
        decay_.narrow(0, static_cast<std::int64_t>(tensor.offset), static_cast<std::int64_t>(tensor.size))
            .fill_(settings_.weight_decay);
    }
  }
  loss_sum_ = at::zeros({}, on_device.dtype(at::kDouble));
}

Update DeviceTrainer::train(std::span<const float> global, const TrainTask& task) {
  global_.copy_(view_of(global));
  weights_.copy_(global_);
  begin(task);
  {
    const Moved moved(*model_, weights_, gradient_);
    for (std::int64_t done = 0; task.goes_on(done, steps(task)); ++done) {
      if (task.called_off && task.called_off()) throw WorkCalledOff();
      step();
    }
  }
  if (settings_.keeps_momentum && task.state != nullptr) keep(*task.state);
  Update update;
  update.info.client = task.client;
  update.info.round = task.round;
  update.info.weight = static_cast<double>(task.examples->size());
  update.info.samples = samples_;
  update.info.train_loss = samples_ == 0 ? 0 : loss_sum_.item<double>() / static_cast<double>(samples_);
  update.on_device = as_device_floats(weights_ - global_);
  return update;
}

void DeviceTrainer::begin(const TrainTask& task) {
  if (at::get_num_threads() != 1) at::set_num_threads(1);
  samples_ = 0;
  rate_ = settings_.rates.at(task.round_of_schedules());
  loss_sum_.zero_();
  if (settings_.momentum != 0) velocity_.zero_();
  if (settings_.keeps_momentum && task.state != nullptr && !task.state->empty()) resume(task);
  const auto round = static_cast<std::uint64_t>(task.round);
  if (task.examples->size() > 0) start_batches(batches_, settings_.batches, task, *model_);
  model_->set_training(true);
  model_->set_randomness(Rng(settings_.batches.seed, Purpose::dropout, task.stream_key(), round));
}

void DeviceTrainer::resume(const TrainTask& task) {
  const FloatBuffer& velocity = task.state->front();
  if (task.state->size() != 2 || static_cast<std::int64_t>(velocity.size()) != velocity_.numel())
    throw ForeignState(task.client);
  velocity_.copy_(view_of(velocity));
}

void DeviceTrainer::keep(TrainingState& state) const {
  state.assign({FloatBuffer(static_cast<std::size_t>(velocity_.numel())), FloatBuffer(1, 0.0F)});
  view_of(state[0]).copy_(velocity_);
}

std::int64_t DeviceTrainer::steps(const TrainTask& task) const {
  if (task.examples->size() == 0) return 0;
  if (task.steps > 0) return task.steps;
  return settings_.steps > 0 ? settings_.steps : settings_.epochs * batches_.batches_per_epoch();
}

// Nothing in it waits for the device but the copies of batches.
void DeviceTrainer::step() {
  gradient_.zero_();
  for (bool last = false; !last;) {
    const Minibatches::Part& part = batches_.next();
    const at::Tensor loss = model_->loss(model_->forward(part.features.to(device_)), part.labels.to(device_));
    const double share = static_cast<double>(part.examples) / static_cast<double>(part.batch_examples);
    (share == 1 ? loss : loss * share).backward();
    loss_sum_.add_(loss.detach(), static_cast<double>(part.examples));
    samples_ += part.examples;
    last = part.last;
  }
  descend();
}

// As client/optimizers/sgd.cpp.
void DeviceTrainer::descend() {
  const at::NoGradGuard no_grad;
  at::Tensor w = weights_.narrow(0, 0, gradient_.numel());
  if (settings_.clip_norm > 0) gradient_.mul_((settings_.clip_norm / gradient_.norm()).clamp_max(1));
  if (decay_.defined()) {
    gradient_.addcmul_(w, decay_);
  } else if (settings_.weight_decay != 0) {
    gradient_.add_(w, settings_.weight_decay);
  }
  if (settings_.momentum == 0) {
    w.sub_(gradient_, rate_);
    return;
  }
  velocity_.mul_(settings_.momentum).add_(gradient_);
  if (settings_.nesterov) {
    w.sub_(gradient_.add_(velocity_, settings_.momentum), rate_);
  } else {
    w.sub_(velocity_, rate_);
  }
}

}  // namespace

std::unique_ptr<LocalTrainer> make_device_trainer(const Options& options, std::unique_ptr<Model> model,
                                                  at::Device device) {
  return std::make_unique<DeviceTrainer>(options, std::move(model), device);
}

}  // namespace gossamer
