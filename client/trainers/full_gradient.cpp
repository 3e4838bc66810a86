// The clients' half of lbfgs and conjugate_gradient; the other is server/optimizers/line_search.cpp. An
// update is the negative gradient over all of a client's examples, and its loss includes the penalty of
// client.weight_decay. Both depend on the model alone, not on the round, so a line search can compare them.
#include <c10/util/ScopeExit.h>
#include <torch/torch.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "client/trainers/batches/client_batches.h"
#include "client/trainers/gradients/gradients.h"
#include "client/trainers/methods.h"
#include "client/trainers/objective/objective.h"
#include "client/trainers/workspace.h"
#include "core/optimizers/selective_decay.h"
#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {
namespace {

class FullGradientTrainer final : public LocalTrainer {
 public:
  FullGradientTrainer(const Options& options, std::unique_ptr<Model> model)
      : model_(std::move(model)),
        workspace_(options, *model_),
        gradients_(make_gradients(workspace_)),
        settings_(options),
        weight_decay_(options.real("client.weight_decay")),
        decay_all_(options.flag("client.decay_all")) {}

  Update train(std::span<const float> point, const TrainTask& task) override {
    Update update{{{}, FloatBuffer(point.size(), 0.0F)}};
    UpdateInfo& info = update.info;
    info.client = task.client;
    info.round = task.round;
    info.samples = task.examples->size();
    info.weight = static_cast<double>(info.samples);
    if (info.samples == 0) return update;

    // One thread per trainer; the setting belongs to the calling thread.
    if (at::get_num_threads() != 1) at::set_num_threads(1);
    const auto close = c10::make_scope_exit([this] {
      if (Objective* const objective = model_->objective()) objective->free_gpu();
      workspace_.close();
    });
    workspace_.open(point);
    model_->set_training(true);
    model_->set_randomness(Rng(0, Purpose::dropout));
    batches_.start(task.examples, 0, Rng(0, Purpose::shuffle), 1, settings_.micro_batch);
    if (settings_.prefetches) batches_.prefetch(1);

    const std::vector<TensorSpec>& tensors = model_->layout()->tensors();
    const at::Tensor sum = add_parts(task, info);
    const double* const gradient = sum.data_ptr<double>();
    for (std::size_t t = 0; t < model_->parameters().size(); ++t) {
      const bool decays = (decay_all_ || is_weight(tensors[t])) && !gradients_->of(t).empty();
      const double decay = decays ? weight_decay_ : 0;
      for (std::size_t i = tensors[t].offset; i < tensors[t].offset + tensors[t].size; ++i) {
        const auto weight = static_cast<double>(point[i]);
        info.train_loss += decay / 2 * weight * weight;
        update.values[i] = static_cast<float>(-gradient[i] - decay * weight);
      }
    }
    return update;
  }

 private:
  // Returns the gradient on the host, and sets the loss. Parts are added in double precision, so that
  // rounding does not grow with the number of examples.
  at::Tensor add_parts(const TrainTask& task, UpdateInfo& info) {
    const at::Device device = workspace_.device();
    const ParameterLayout& layout = *model_->layout();
    const at::Tensor sum = at::zeros({static_cast<std::int64_t>(layout.parameter_count())},
                                     at::dtype(at::kDouble).device(device));
    LossValue loss;
    for (bool last = false; !last;) {
      if (task.called_off && task.called_off()) throw WorkCalledOff();
      const Minibatches::Part& part = batches_.next();
      const double share = static_cast<double>(part.examples) / info.weight;
      loss +=
          gradients_->compute(upload(part.features, device), upload(part.labels, device), 1, false) * share;
      for (std::size_t t = 0; t < model_->parameters().size(); ++t) {
        const Floats values = gradients_->of(t);
        if (values.empty()) continue;
        sum.narrow(0, static_cast<std::int64_t>(layout.tensors()[t].offset),
                   static_cast<std::int64_t>(values.size()))
            .add_(tensor_of(values).to(at::kDouble).mul_(share));
      }
      last = part.last;
    }
    info.train_loss = loss.read();
    return sum.cpu();
  }

  std::unique_ptr<Model> model_;
  Workspace workspace_;
  std::unique_ptr<Gradients> gradients_;
  BatchSettings settings_;
  Minibatches batches_;
  double weight_decay_;
  bool decay_all_;
};

}  // namespace

std::unique_ptr<Algorithm> make_lbfgs(const Options&) { return make_algorithm<FullGradientTrainer>("lbfgs"); }

std::unique_ptr<Algorithm> make_conjugate_gradient(const Options&) {
  return make_algorithm<FullGradientTrainer>("conjugate_gradient");
}

}  // namespace gossamer
