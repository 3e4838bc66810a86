#pragma once

#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "client/trainers/client_training.h"
#include "client/trainers/objective/class_weights.h"
#include "client/trainers/personal_layers.h"
#include "client/updates/journey.h"
#include "core/metrics/site_report.h"
#include "core/tensors/value_range.h"

namespace gossamer {

// A libtorch model with its trainer. It does the local training between Journey::open() and Journey::close(),
// on the data of any client. Use one instance per thread.
class Replica {
 public:
  // `data` outlives the replica; `model` is make_federated_model()'s. Throws if it cannot train on
  // run.device.
  Replica(const Options& options, const FederatedData& data, std::unique_ptr<Model> model);

  // Trains on the assignment, and returns the update. Throws WorkCalledOff as soon as `called_off` returns
  // true.
  Result<Update> train(const Assignment& work, std::function<bool()> called_off = {});
  // Trains `model` on a task, after loading its examples. Exceptions from the task's `exchange` propagate.
  Result<Update> train(std::span<const float> model, TrainTask task);
  // Continues training after the update was sent, under sync.pull = on_request. A failure is recorded in the
  // client's state.
  void go_on(const Assignment& work, std::function<bool()> called_off);
  // Evaluates the assignment's model, with the client's personal layers, on the client's test examples.
  SiteReport evaluate(const Assignment& work);
  // Whether this process is a real site, which sends nothing about one or two rows. A simulation may need
  // them.
  bool is_site = false;
  // Returns the activation ranges of the assignment's model on the client's training examples, for
  // quantization, in the order of range_tensors().
  std::vector<ValueRange> calibrate(const Assignment& work, std::int64_t most_examples);

  // Returns the id of the client's random streams.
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
