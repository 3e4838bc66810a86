#pragma once

#include <ATen/core/grad_mode.h>

#include <optional>
#include <string>
#include <vector>

#include "models/losses.h"
#include "models/model.h"
#include "models/torchscript/script_input_choice.h"

namespace gossamer {

// Base class of user-supplied models, saved or written in C++. Their constructors run trial passes, so that a
// module which does not fit the data is refused in one line, and not in the middle of a run.
class UsersModule : public Model {
 public:
  at::Tensor trial_features(std::int64_t examples) const override;
  std::string warning() const override;
  std::int64_t smallest_batch() override;

 protected:
  static constexpr std::uint64_t kFixedSeed = 1;  // the seed of evaluations and trials
  static constexpr std::int64_t kTrialBatch = 3;

  // A scope in which the module runs on a copy of the model's values, with a fixed random seed.
  class Trial {
   public:
    Trial(UsersModule& module, bool training, bool with_gradients);
    ~Trial();
    Trial(const Trial&) = delete;
    Trial& operator=(const Trial&) = delete;

    std::span<const float> values() const { return copy_; }

   private:
    UsersModule& module_;
    FloatBuffer copy_;
    Rng randomness_;
    bool was_training_;
    at::AutoGradMode gradients_;
  };

  // `name` is the prefix of error messages.
  UsersModule(std::string name, const Options& options, const ExampleShape& shape);

  // Sets inputs_ to the first candidate whose prediction fits the labels; failing that, with `may_misfit`, to
  // the first that runs. Returns the reason if no candidate qualifies.
  std::optional<std::string> choose_inputs(std::span<const ScriptInputs> candidates, bool may_misfit,
                                           const std::function<at::Tensor(const at::Tensor&)>& predict);
  // Marks the module as having no usable prediction: forward()'s result then serves only the loss.
  void give_up_prediction(std::string reason);
  // Runs trial passes of evaluation and training as a run does, and completes traits(). Requires inputs_.
  void try_passes(const Options& options);
  // Returns the prediction for trial_features(), or the loss if the module has none. Requires a Trial.
  at::Tensor try_output(std::int64_t examples);
  void warn(std::string clause) { warnings_.push_back(std::move(clause)); }

  virtual at::Tensor try_forward(const at::Tensor& features) { return forward(features); }
  // Returns features on which forward() is known to run.
  virtual at::Tensor blank_features(std::int64_t examples) const { return inputs_->zeros(examples); }
  // Returns labels for trial passes; undefined if this process does not know the form of the targets.
  virtual at::Tensor trial_labels(std::int64_t examples) const;
  // The names of the tensors outside values() that training has changed since reset_local_state().
  virtual std::vector<std::string> changed_local() const = 0;
  // Throws `reason` as the error type that suits this kind of module.
  virtual void refuse(const std::string& reason) const = 0;

  std::string name_;
  ExampleShape shape_;
  ScriptOutputs outputs_;
  std::optional<ScriptInputs> inputs_;
  std::optional<ModelLoss> loss_;  // not set: the module's own loss, if traits().has_loss
  bool is_training_ = true;

 private:
  bool can_try_loss() const { return traits_.has_loss && trial_labels(1).defined(); }
  std::optional<std::string> failure_of_pass(bool training, bool with_gradients);
  void try_evaluation(const Options& options);
  void check_state_changes();
  void check_unused_parameters();
  bool ignores_labels();
  bool trains_on_batch(std::int64_t examples);
  // Returns a gradient per parameter, which is undefined if `output` does not depend on it.
  std::vector<at::Tensor> parameter_gradients(const at::Tensor& output);

  std::vector<std::string> warnings_;  // clauses with the module as their subject
  std::int64_t smallest_batch_ = 0;    // 0: not known yet
};

}  // namespace gossamer
