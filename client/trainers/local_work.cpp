#include "client/trainers/local_work.h"

#include <torch/torch.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <stdexcept>
#include <string>
#include <utility>

#include "core/optimizers/selective_decay.h"
#include "client/trainers/clipping/example_kernels.h"
#include "client/trainers/foreign_state.h"
#include "client/trainers/objective/objective.h"
#include "core/vectors.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/kept_momentum.h"
#include "core/straggler.h"
#include "core/tensors/mask.h"
#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {
namespace {

std::unique_ptr<PrivateSteps> make_private_steps(const Options& options, Model& model) {
  const PrivacyPlan plan = privacy_plan(options);
  if (plan.placement != Placement::example) return nullptr;
  return std::make_unique<PrivateSteps>(options, plan, model);
}

}  // namespace

LocalWork::LocalWork(const Options& options, std::unique_ptr<Model> model)
    : settings_{BatchSettings(options),
                options.integer("client.local_epochs"),
                options.integer("client.local_steps"),
                static_cast<float>(options.real("client.weight_decay")),
                options.flag("client.decay_all"),
                options.real("client.clip_gradients"),
                keeps_momentum(options),
                corrects_client_momentum(options)},
      rates_(options),
      rate_(static_cast<float>(options.real("client.lr"))),
      model_(std::move(model)),
      workspace_(options, *model_),
      private_(make_private_steps(options, *model_)),
      is_stack_(!model_->stack().empty()) {
  if (workspace_.gpu() != nullptr && !settings_.corrects_momentum) {
    optimizer_options_ = options;
  } else {
    optimizer_ = make_client_optimizer(options, model_->layout()->tensors());
  }
  if (private_) return;
  gradients_ = make_gradients(workspace_);
  check_batches(settings_.batches, *model_);
  // Its first call may try the module on the CPU, which must not happen once the module has moved.
  if (workspace_.gpu() != nullptr) static_cast<void>(model_->smallest_batch());
}

LocalWork::Guard LocalWork::begin_at(std::span<const float> start, const TrainTask& task) {
  Guard guard(this);
  prepare(start, task);
  return guard;
}

void LocalWork::prepare(std::span<const float> start, const TrainTask& task) {
  // One thread a trainer; the setting belongs to the calling thread.
  if (at::get_num_threads() != 1) at::set_num_threads(1);
  task_ = task;
  Workspace::Staged fixed;
  if (task.mask) {
    fixed_values_.assign(start.size(), std::numeric_limits<float>::quiet_NaN());
    task.mask->restore_outside(fixed_values_, start);
    fixed = workspace_.stage(fixed_values_);
  }
  workspace_.open(start, /*waits_for_peers=*/task.exchange != nullptr);
  if (task.mask) fixed_ = workspace_.place(fixed);
  if (optimizer_options_)
    optimizer_ = make_client_optimizer(*optimizer_options_, workspace_.tensors(), workspace_.gpu());
  samples_ = 0;
  loss_sum_ = 0;
  epoch_steps_ = 0;
  optimizer_->reset();
  if (others_) learn_from({}, 0);
  if (!rates_.is_constant()) {
    const double rate = rates_.at(task.round_of_schedules());
    rate_ = static_cast<float>(rate);
    optimizer_->set_rate(rate);
  }
  if (private_) {
    private_->begin(task);
  } else {
    if (!start_batches(batches_, settings_.batches, task, *model_)) return;
    epoch_steps_ = batches_.batches_per_epoch();
    if (settings_.batches.prefetches) batches_.prefetch(steps());
  }
  const auto round = static_cast<std::uint64_t>(task.round);
  model_->set_training(true);
  model_->set_randomness(Rng(settings_.batches.seed, Purpose::dropout, task.stream_key(), round));
}

void LocalWork::read_loss() { loss_sum_ = loss_sum_.read(); }

void LocalWork::free_vectors() noexcept {
  if (workspace_.gpu() == nullptr) return;
  if (optimizer_options_) optimizer_.reset();
  if (Objective* const objective = model_->objective()) objective->free_gpu();
  gradients_->learn_from({}, 0);
  part_on_gpu_ = {};
}

void LocalWork::free_gpu() noexcept {
  free_vectors();
  workspace_.close();
}

std::span<float> LocalWork::end() {
  read_loss();
  free_vectors();
  workspace_.close_with_weights();
  return model_->values();
}

Update LocalWork::end_with_difference(std::span<const float> start) {
  if (!workspace_.keeps_change() || task_.mask) {
    const std::span<const float> weights = end();
    Update update{{info(), FloatBuffer(start.size())}};
    subtract(weights, start, update.values);
    return update;
  }
  read_loss();
  free_vectors();
  Update update{{.info = info(), .values = {}, .on_gpu = workspace_.close_with_change()}};
  // This waits for the GPU. An update that is not finite goes to the host, whose checks name the cause.
  if (!std::isfinite(tensor_of(update.on_gpu.floats()).sum().item<float>())) update.bring_to_host();
  return update;
}

void LocalWork::resume_optimizer() {
  if (!settings_.keeps_momentum || task_.state == nullptr || !task_.state->contains(Kept::steps)) return;
  const std::vector<Floats> moments = optimizer_->moments();
  const std::size_t floats = model_->layout()->parameter_count();
  const std::span<const float> kept =
      kept_vector(*task_.state, Kept::moments, moments.size() * floats, task_.client);
  for (std::size_t i = 0; i < moments.size(); ++i)
    workspace_.put(kept.subspan(i * floats, floats), moments[i]);
  optimizer_->set_steps(
      static_cast<std::int64_t>(kept_vector(*task_.state, Kept::steps, 1, task_.client)[0]));
}

void LocalWork::keep_optimizer() {
  if (!settings_.keeps_momentum || task_.state == nullptr) return;
  const std::vector<Floats> moments = optimizer_->moments();
  const std::size_t floats = model_->layout()->parameter_count();
  FloatBuffer& kept = (*task_.state)[Kept::moments];
  kept.resize(moments.size() * floats);
  for (std::size_t i = 0; i < moments.size(); ++i)
    workspace_.fetch(moments[i], std::span(kept).subspan(i * floats, floats));
  // Exact up to 2^24 steps; there one more makes no difference.
  (*task_.state)[Kept::steps] = {static_cast<float>(optimizer_->steps())};
}

std::int64_t LocalWork::steps() const {
  if (private_) return task_.steps > 0 ? std::min(task_.steps, private_->most()) : private_->most();
  if (task_.steps > 0 && epoch_steps_ > 0) return task_.steps;
  return settings_.steps > 0 && epoch_steps_ > 0 ? settings_.steps : settings_.epochs * epoch_steps_;
}

std::int64_t LocalWork::straggler_steps() const {
  const bool by_steps = settings_.steps > 0 && (epoch_steps_ > 0 || private_);
  const std::int64_t done = straggler_epochs(settings_.batches.seed, task_.client, task_.round,
                                             by_steps ? settings_.steps : settings_.epochs);
  if (by_steps) return done;
  return done * (private_ ? private_->most() / settings_.epochs : epoch_steps_);
}

template <class UseRun>
void LocalWork::for_runs(const UseRun& use) {
  const std::span<const TensorSpec> tensors = workspace_.tensors().first(model_->parameters().size());
  for (std::size_t i = 0; i < tensors.size();) {
    const TensorSpec& first = tensors[i];
    const Floats gradient = gradient_of(i++);
    if (gradient.empty()) continue;
    while (gradient.gpu() != nullptr && i < tensors.size() && !gradient_of(i).empty() &&
           decay_of(tensors[i]) == decay_of(first))
      ++i;
    const std::size_t size = tensors[i - 1].offset + tensors[i - 1].size - first.offset;
    use(weights().subspan(first.offset, size), Floats(gradient.data(), size, gradient.gpu()), first.offset,
        decay_of(first));
  }
}

void LocalWork::step(float mu, ConstFloats anchor) {
  if (task_.called_off && task_.called_off()) throw WorkCalledOff();
  optimizer_->begin_step();
  if (const auto descent = optimizer_->plain_descent();
      descent && mu == 0 && !private_ && settings_.clip_norm == 0 && batches_.next_is_whole()) {
    const Minibatches::Part& part = next_part();
    if (const auto loss = gradients_->descend(part.features, part.labels, *descent)) {
      count(part, *loss);
      return stay_in_mask();
    }
    count(part, gradients_->compute(part.features, part.labels, 1, false));
  } else {
    compute_batch();
  }
  for_runs([&](Floats w, Floats gradient, std::size_t offset, float) {
    if (mu != 0) add_proximal(gradient, mu, w, anchor.subspan(offset, w.size()));
    optimizer_->step(w, gradient, offset);
  });
  stay_in_mask();
}

// Weight decay, momentum and corrections move values without a gradient too.
void LocalWork::stay_in_mask() {
  if (task_.mask) restore_fixed(weights(), fixed_);
}

// Before the gradient is clipped, and before it reaches an optimizer's moments.
void LocalWork::mask_gradient() {
  if (!task_.mask) return;
  for_runs([&](Floats, Floats gradient, std::size_t offset, float) {
    clear_fixed(gradient, fixed_.subspan(offset, gradient.size()));
  });
}

void LocalWork::learn_from(Predict others, float weight) {
  others_ = std::move(others);
  others_weight_ = weight;
  plain_gradients().learn_from({}, 0);
}

const Minibatches::Part& LocalWork::next_part() {
  const Minibatches::Part* part = &batches_.next();
  if (workspace_.gpu() != nullptr) {
    part_on_gpu_ = *part;
    part_on_gpu_.features = upload(part->features, workspace_.device());
    part_on_gpu_.labels = upload(part->labels, workspace_.device());
    part = &part_on_gpu_;
  }
  if (others_) gradients_->learn_from(others_(part->features), others_weight_);
  return *part;
}

void LocalWork::gradient_step(const Use& use) {
  if (task_.called_off && task_.called_off()) throw WorkCalledOff();
  compute_batch();
  for_runs([&](Floats w, Floats gradient, std::size_t offset, float decay) {
    if (decay != 0) add_scaled(gradient, decay, w);
    use(w, gradient, offset);
  });
  stay_in_mask();
}

// The gradient of a batch's parts, as a share of a mean over so many examples.
LocalWork::BatchSum LocalWork::add_parts(const Minibatches::Part& first, float examples) {
  BatchSum sum;
  for (const Minibatches::Part* part = &first;; part = &next_part()) {
    // Parts without labels are left out, and the first one with labels replaces the last batch's gradient.
    if (part->counted > 0 || (part->last && sum.counted == 0)) {
      const LossValue loss =
          gradients_->compute(part->features, part->labels, part->counted / examples, sum.counted > 0);
      sum.loss += loss * part->counted;
    }
    samples_ += part->examples;
    sum.counted += part->counted;
    if (part->last) return sum;
  }
}

// From a mean over `assumed` examples to one over those that have counted.
void LocalWork::rescale_gradient(float assumed, float counted) {
  if (counted > 0 && counted != assumed)
    for_runs([&](Floats, Floats gradient, std::size_t, float) { scale(gradient, assumed / counted); });
}

float LocalWork::look(std::span<float> gradient) {
  static_cast<void>(plain_gradients());
  batches_.end_prefetch();
  const Minibatches before = batches_;
  const std::int64_t samples = std::exchange(samples_, 0);
  const LossValue loss_sum = std::exchange(loss_sum_, 0);
  compute_batch();
  const double loss = loss_sum_.read() / static_cast<double>(samples_);
  std::ranges::fill(gradient, 0.0F);
  for_runs([&](Floats w, Floats computed, std::size_t offset, float decay) {
    if (decay != 0) add_scaled(computed, decay, w);
    if (computed.gpu() == nullptr) copy_floats(computed, gradient.subspan(offset, computed.size()));
  });
  if (workspace_.gpu() != nullptr) workspace_.fetch(workspace_.gradient(), gradient);
  batches_ = before;
  samples_ = samples;
  loss_sum_ = loss_sum;
  return static_cast<float>(loss);
}

void LocalWork::compute_batch() {
  if (private_) {
    noisy_ = &private_->next();
    return mask_gradient();
  }
  if (const Minibatches::Part& first = next_part(); first.last) {
    count(first, gradients_->compute(first.features, first.labels, 1, false));
  } else {
    const auto examples = static_cast<float>(first.batch_examples);
    const BatchSum sum = add_parts(first, examples);
    rescale_gradient(examples, sum.counted);
    count_loss(sum.loss, examples, sum.counted);
  }
  mask_gradient();
  if (settings_.clip_norm > 0) clip_gradient();
}

void LocalWork::clip_gradient() {
  if (workspace_.gpu() != nullptr) {  // where the factor stays
    const at::Tensor gradient = tensor_of(workspace_.gradient());
    gradient.mul_((settings_.clip_norm / gradient.norm()).clamp_max_(1));
    return;
  }
  double square = 0;
  for (std::size_t i = 0; i < model_->parameters().size(); ++i) {
    double part = 0;
    if (const std::span<const float> gradient = gradients_->of(i).host(); !gradient.empty())
      row_squares(gradient, {&part, 1});
    square += part;
  }
  const double norm = std::sqrt(square);
  if (!(norm > settings_.clip_norm)) return;
  for (std::size_t i = 0; i < model_->parameters().size(); ++i)
    scale(gradients_->of(i), static_cast<float>(settings_.clip_norm / norm));
}

float LocalWork::decay_of(const TensorSpec& tensor) const {
  return settings_.decay_all || is_weight(tensor) ? settings_.weight_decay : 0;
}

// The gradient of the last batch or lot; empty where the loss does not depend on the tensor.
Floats LocalWork::gradient_of(std::size_t tensor) {
  if (!private_) return gradients_->of(tensor);
  const TensorSpec& spec = model_->layout()->tensors()[tensor];
  return noisy_->values().subspan(spec.offset, spec.size);
}

Gradients& LocalWork::plain_gradients() {
  if (private_) throw std::logic_error("private work has no gradients without noise");
  return *gradients_;
}

void LocalWork::count(const Minibatches::Part& part, const LossValue& loss) {
  samples_ += part.examples;
  loss_sum_ += loss * static_cast<double>(part.examples);
}

// A step's mean loss over what has counted stands for all its examples, also those of other peers.
void LocalWork::count_loss(const LossValue& sum, float examples, float counted) {
  loss_sum_ += counted > 0 ? sum * (double{examples} / counted) : sum;
}

UpdateInfo LocalWork::info() const {
  UpdateInfo info;
  info.client = task_.client;
  info.round = task_.round;
  if (private_) {
    if (private_->not_finite() > 0)
      log_warning("client " + std::to_string(task_.client) + ", round " + std::to_string(task_.round) + ": " +
                  std::to_string(private_->not_finite()) +
                  " gradients of single examples failed or were not finite and count as 0");
    info.weight = 1;
    return info;
  }
  info.weight = static_cast<double>(task_.examples->size());
  info.samples = samples_;
  info.train_loss = samples_ == 0 ? 0 : loss_sum_.read() / static_cast<double>(samples_);
  return info;
}

}  // namespace gossamer
