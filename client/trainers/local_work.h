#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "client/trainers/batches/client_batches.h"
#include "client/trainers/batches/minibatches.h"
#include "client/trainers/clipping/private_steps.h"
#include "client/trainers/exchange/gradient_exchange.h"
#include "client/trainers/gradients/gradients.h"
#include "core/optimizers/learning_rate.h"
#include "client/trainers/trainer.h"
#include "client/trainers/workspace.h"

namespace gossamer {

class ProportionalBatches;

// The loop that the algorithms share: gradient steps on one client's examples, with the client's optimizer.
// Holds the model replica. From begin_at() to end(), the weights, the optimizer and what an algorithm has
// placed in the workspace lie on run.device, and no step waits for a GPU. An algorithm may change the weights
// between steps. Not thread-safe.
//
// With privacy.placement = example a batch is a Poisson lot and its gradient the noisy one of PrivateSteps;
// there is no other. What makes a step of it (weight decay, a proximal term, the optimizer) comes after.
class LocalWork {
 public:
  LocalWork(const Options& options, std::unique_ptr<Model> model);

  Model& model() noexcept { return *model_; }
  Workspace& workspace() noexcept { return workspace_; }
  Floats weights() const { return workspace_.weights(); }

  struct FreeGpu {
    void operator()(LocalWork* work) const noexcept { work->free_gpu(); }
  };
  // Frees the GPU if the work is left before its end.
  using Guard = std::unique_ptr<LocalWork, FreeGpu>;
  // Opens the work of one (client, round) from these weights: a fresh optimizer, its own order of examples
  // and random stream. Throws TrainingError where the client has too few examples for the model.
  [[nodiscard]] Guard begin_at(std::span<const float> start, const TrainTask& task);
  // Ends the steps, and returns the weights, which are model().values().
  std::span<float> end();
  // The same, but returns the weights minus `start`, those of begin_at(). They stay on a GPU that compresses
  // them, unless end() came before.
  Update end_with_difference(std::span<const float> start);
  // With client.optimizer_state = keep, after begin_at(): the optimizer goes on from what the client's last
  // round left in the task's state, and at the end of the work leaves it there. Nothing otherwise. Throws
  // FileError if the state is that of another model or algorithm.
  void resume_optimizer();
  void keep_optimizer();
  // What the task, client.local_epochs or client.local_steps ask of this client; 0 for one without examples.
  // In private work the same number for all, and no task asks for more.
  std::int64_t steps() const;
  // The same for a straggler, who does x ~ U{1 .. local epochs} (or steps, where these are configured).
  std::int64_t straggler_steps() const;

  // The learning rate of this round, for an algorithm that makes the step itself.
  float rate() const noexcept { return rate_; }

  // After begin_at(), for the steps that follow: others' probabilities of the classes, [labels, classes], for
  // a batch's features join its labels (Gradients::learn_from()). Not for private work (std::logic_error).
  using Predict = std::function<at::Tensor(const at::Tensor& features)>;
  void learn_from(Predict others, float weight);

  // One optimizer step on the next batch. With a placed `anchor`, mu * (w - anchor) is added to the gradient.
  void step(float mu = 0, ConstFloats anchor = {});
  // The gradient of the next batch, for an algorithm that makes the step itself: `use` gets parts of the
  // weights, their gradient (weight decay included) and their offset in placed vectors.
  using Use = std::function<void(Floats w, ConstFloats gradient, std::size_t offset)>;
  void gradient_step(const Use& use);

  // Steps that all peers make together: each by the gradient of the mean loss over the batches of all, as one
  // process would with the union of them. `examples[i]` is how many these hold in step i; ignored labels
  // do not count. A parameter for which no peer has a gradient makes no step. The weights are
  // equal on all peers before and after. Throws ExchangeBroken. Not for private work (std::logic_error).
  // This peer has no batch in step i if `own[i]` is 0; without `own` it has one in each.
  void common_steps(GradientExchange& exchange, std::span<const float> examples, std::span<const float> own = {});
  std::int64_t steps_per_epoch() const noexcept { return epoch_steps_; }
  // The size of the batch of each of the next steps(); 0 for a client without examples.
  std::vector<float> batch_sizes(std::int64_t steps) const;
  // After begin_at(): makes the batches of the next `steps` follow this plan, and returns their sizes.
  std::vector<float> draw_in_proportion(const ProportionalBatches& plan, std::int64_t steps);

  // The loss and the gradient (parameters only) of the batch that comes next, at the weights as they are; the
  // batch still comes, and nothing is counted. The weights' statistics may move. Not for private work
  // (std::logic_error).
  float look(std::span<float> gradient);

  // What was done since begin_at(), for the update: after private work nothing that tells of the examples.
  // Says in the log if gradients were not finite.
  UpdateInfo info() const;

 private:
  // Over the examples whose labels count.
  struct BatchSum {
    float counted = 0;
    LossValue loss{};
  };

  struct Settings {
    BatchSettings batches;
    std::int64_t epochs, steps;
    float weight_decay;
    bool decay_all;
    double clip_norm;  // 0: no clipping
    bool keeps_momentum, corrects_momentum;
  };
  Gradients& plain_gradients();
  void prepare(std::span<const float> start, const TrainTask& task);
  void read_loss();
  void free_gpu() noexcept;
  void free_vectors() noexcept;
  const Minibatches::Part& next_part();
  void compute_batch();
  void clip_gradient();
  void mask_gradient();
  void stay_in_mask();
  // client.weight_decay, as far as it is for this tensor.
  float decay_of(const TensorSpec& tensor) const;
  Floats gradient_of(std::size_t tensor);
  // Calls use(w, gradient, offset, decay) for each tensor that has a gradient; on a GPU, for runs of adjacent
  // ones.
  template <class UseRun>
  void for_runs(const UseRun& use);
  void give_gradient(float examples, bool has_batch, GradientExchange& exchange);
  void give_no_gradient(GradientFlow& flow);
  BatchSum add_parts(const Minibatches::Part& first, float examples);
  void rescale_gradient(float assumed, float counted);
  void count_loss(const LossValue& sum, float examples, float counted);
  void count(const Minibatches::Part& part, const LossValue& loss);

  Settings settings_;
  LearningRate rates_;
  float rate_;
  std::unique_ptr<Model> model_;
  Workspace workspace_;
  std::optional<Options>
      optimizer_options_;  // set if the optimizer lies on a GPU, where each round makes its own
  std::unique_ptr<ClientOptimizer> optimizer_;
  std::unique_ptr<Gradients> gradients_;   // null in private work
  std::unique_ptr<PrivateSteps> private_;  // null in any other
  NoisyGradient* noisy_ = nullptr;         // of the last lot
  const bool is_stack_;                    // whose dense layers give factors where these are wanted
  Minibatches batches_;
  Minibatches::Part part_on_gpu_;
  FloatBuffer scratch_;  // for SummedSteps

  Predict others_;  // empty: nobody to learn from
  float others_weight_ = 0;

  TrainTask task_;
  FloatBuffer fixed_values_;  // with a mask: the first weights outside it, and NaN inside
  ConstFloats fixed_;         // the same in the workspace
  std::int64_t epoch_steps_ = 0;
  std::int64_t samples_ = 0;
  LossValue loss_sum_;
};

}  // namespace gossamer
