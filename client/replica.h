#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "client/journey.h"
#include "client/trainers/client_training.h"
#include "client/trainers/objective/class_weights.h"
#include "client/trainers/personal_layers.h"
#include "core/metrics/site_report.h"
#include "core/tensors/value_range.h"

namespace gossamer {

// The middle of a Client's journey, and the part that needs libtorch: one model with its trainer, which works
// on the data of any client. One instance per thread.
class Replica {
 public:
  // `data` outlives the replica; `model` is make_federated_model()'s. Throws if it cannot train on
  // run.device.
  Replica(const Options& options, const FederatedData& data, std::unique_ptr<Model> model);

  // Local training, for Journey::close(). Throws WorkCalledOff if `called_off` says so in between.
  Result<Update> train(const Assignment& work, std::function<bool()> called_off = {});
  // The same for a task, whose examples it sets. Exceptions of the task's `exchange` pass.
  Result<Update> train(std::span<const float> model, TrainTask task);
  // sync.pull = on_request: the training that follows the answer. A failure is kept in the client's state.
  void go_on(const Assignment& work, std::function<bool()> called_off);
  // The assignment's model, with the client's personal layers, on the client's test examples.
  SiteReport evaluate(const Assignment& work);
  // The ranges of that model's values on the client's training examples, in the order of range_tensors().
  std::vector<ValueRange> calibrate(const Assignment& work, std::int64_t most_examples);

  // The key of the client's random streams.
  std::uint64_t stream_of(ClientId client) const { return training_.stream_of(client, data_); }
  const FederatedData& data() const noexcept { return data_; }
  Model& model() noexcept { return model_; }
  at::Device device() const noexcept { return device_; }

 private:
  void load_examples(TrainTask& task);

  const FederatedData& data_;
  Model& model_;  // owned by training_
  at::Device device_;
  PersonalLayers personal_;
  ClientTraining training_;
  ClassWeights class_weights_;
};

// Registers the client's half of each phase that built-in models and data can answer. The replica outlives
// the journey; the options need not.
void add_phase_handlers(Journey& journey, const Options& options, Replica& replica);

}  // namespace gossamer
