#pragma once

#include <string>
#include <vector>

#include "cli/added/adapters.h"
#include "cli/added/dataset_examples.h"
#include "cli/added/module_tensors.h"
#include "models/trial/users_module.h"

namespace gossamer {

// Adapts a module of add_model() to Model. The constructor runs trial passes, and throws ConfigError if the
// module does not fit the data, or would not train as in a plain loop.
class ModuleModel final : public UsersModule {
 public:
  ModuleModel(const Options& options, const ExampleShape& shape, detail::AnyNet net);

  at::Tensor forward(const at::Tensor& features) override;
  at::Tensor loss(const at::Tensor& logits, const at::Tensor& labels) override;
  MetricValues metrics(const at::Tensor& labels) override;
  at::Tensor trial_features(std::int64_t examples) const override;
  void set_training(bool training) override;
  void reset_local_state() noexcept override;
  void save(const std::string& path) const override;
  std::vector<std::string> load_tensors(const std::string& path, NewHead head) override;

  torch::nn::Module& module() { return *net_.module; }
  // Returns a batch in the form that the user's code gets.
  ExampleBatch batch_of(const at::Tensor& features, const at::Tensor& labels) const {
    return {to_user_inputs(features), to_user_targets(labels)};
  }

 private:
  at::Tensor blank_features(std::int64_t examples) const override;
  at::Tensor trial_labels(std::int64_t examples) const override;
  std::vector<std::string> changed_local() const override;
  void refuse(const std::string& reason) const override { throw ConfigError(name_ + ": " + reason); }

  void claim_tensors_for_replica() const;
  void record_training_modes(torch::nn::Module& part, const std::string& name, bool parent_trains);
  void choose_loss(const Options& options);
  void infer_input_forms(Options options);
  void check_training(const Options& options);
  void check_augmentation(const Options& options);
  std::vector<at::Tensor> to_user_inputs(const at::Tensor& features) const;
  std::vector<at::Tensor> to_user_targets(const at::Tensor& labels) const;
  at::Tensor predict(const at::Tensor& features);

  std::string dataset_;  // the name of the added data set; empty for a built-in one
  DataSample sample_;    // that set's sample, if it had been read at construction
  detail::AnyNet net_;
  ModuleTensors state_;
  std::vector<at::Tensor> first_local_;  // the values of state_.local at the start of each round
  // The submodules whose train or eval mode differs from their parent's, outer ones first.
  std::vector<std::pair<torch::nn::Module*, bool>> own_modes_;
  std::vector<std::int64_t> predicted_{0};  // the extents of a prediction for kTrialBatch examples
  bool calls_forward_ = true;
  detail::ForwardPass latest_;
  std::vector<at::Tensor> latest_inputs_;
  std::uint64_t seed_ = 0;  // the seed of the latest forward pass
};

}  // namespace gossamer
