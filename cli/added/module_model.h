#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/added/adapters.h"
#include "cli/added/module_tensors.h"
#include "client/models/losses.h"
#include "client/models/torchscript/script_inputs.h"
#include "client/models/torchscript/script_outputs.h"

namespace gossamer {

// A module of add_model() as a model. The constructor tries it, and throws ConfigError if it does not fit the
// data, or would not train as in a plain loop.
class ModuleModel final : public Model {
 public:
  ModuleModel(const Options& options, const ExampleShape& shape, detail::AnyNet net);

  at::Tensor forward(const at::Tensor& features) override;
  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override;
  at::Tensor trial_features(std::int64_t examples) const override;
  void set_training(bool training) override;
  void reset_local_state() noexcept override;
  std::string warning() const override { return warning_; }
  std::int64_t smallest_batch() override { return smallest_batch_; }
  void save(const std::string& path) const override;
  void load(const std::string& path) override;

  torch::nn::Module& module() { return *net_.module; }
  // A batch as the user's code gets it.
  at::Tensor input_of(const at::Tensor& features) const { return inputs_->arguments(features)[0].toTensor(); }
  at::Tensor target_of(const at::Tensor& labels) const;

 private:
  [[noreturn]] void refuse(const std::string& reason) const { throw ConfigError(name_ + ": " + reason); }
  void warn(const std::string& clause) { warning_ += (warning_.empty() ? name_ + ": " : "; ") + clause; }
  void claim_tensors() const;
  void choose_inputs(Options options);
  void choose_loss(const Options& options);
  void check_training(const Options& options);
  void check_changes();
  // A pass on `copy`, which gets the model's values first. Its random numbers are always the same.
  at::Tensor try_on(FloatBuffer& copy, bool training, const at::Tensor& features);
  at::Tensor predict(const at::Tensor& features);

  std::string name_, dataset_;
  ExampleShape shape_;
  detail::AnyNet net_;
  ModuleTensors state_;
  std::vector<at::Tensor> first_local_;  // the values of state_.local at the start of each round
  std::optional<ScriptInputs> inputs_;
  ScriptOutputs outputs_;
  std::vector<std::int64_t> predicted_;  // the extents of a prediction for kTrialBatch examples
  std::optional<ModelLoss> loss_;        // not set: the module's own
  detail::ForwardPass latest_;           // for that loss
  std::uint64_t seed_ = 0;               // the latest pass has drawn from it
  std::string warning_;
  std::int64_t smallest_batch_ = 1;
  bool is_training_ = true;
};

}  // namespace gossamer
