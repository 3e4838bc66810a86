#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/trainers/rules/algorithm_traits.h"
#include "client/trainers/training_state.h"
#include "core/error.h"
#include "core/registry.h"
#include "core/update.h"
#include "datasets/dataset.h"
#include "models/models.h"

namespace gossamer {

class GradientExchange;
class Mask;

// One client's share of one round.
struct TrainTask {
  ClientId client = 0;
  Round round = 0;
  std::shared_ptr<const ExampleSet> examples;
  TrainingState* state = nullptr;  // owned by the caller; null where the algorithm keeps none
  // Asked before each step; where it says yes the work ends with WorkCalledOff. Empty: never.
  std::function<bool()> called_off{};
  std::int64_t steps = 0;                // local steps, in place of what is configured; 0: as configured
  GradientExchange* exchange = nullptr;  // with the other peers, where the algorithm exchanges gradients
  // The neighbours' models, as compression.down sends them, if the algorithm learns from these.
  std::vector<Compressed> teachers{};
  Round model_round = 0;  // WorkTerms::model_round; 0: `round`
  // Keys the client's shuffles, dropout and augmentation; not set: its number.
  std::optional<std::uint64_t> stream{};
  std::shared_ptr<const Mask> mask{};  // the steps change no value outside it; null: there is none
  // A peer among backup workers asks before each step, with the share of its steps that are done. If it is
  // late, the update is that of the steps so far. Empty: never.
  std::function<bool(double)> is_late{};
  bool ignores_labels = true;  // ModelTraits::ignores_labels; if not, a crop's border has the class 0
  std::string_view settings{};  // Assignment::settings

  // Whether another of the planned steps is to be made.
  bool goes_on(std::int64_t done, std::int64_t planned) const {
    return done < planned && !(is_late && is_late(static_cast<double>(done) / static_cast<double>(planned)));
  }
  std::uint64_t stream_key() const noexcept { return stream.value_or(static_cast<std::uint64_t>(client)); }
  Round round_of_schedules() const noexcept { return model_round > 0 ? model_round : round; }
};

// Nobody waits for this work any more.
class WorkCalledOff final : public Error {
 public:
  WorkCalledOff() : Error("cancelled by the server", 3) {}
};

// One client cannot train, for what its data or the model is: no reason for others to stop. One line that
// names client, round and cause.
class TrainingError : public Error {
 public:
  TrainingError(ClientId client, Round round, const std::string& cause)
      : Error("client " + std::to_string(client) + ", round " + std::to_string(round) + ": " + cause, 3) {}
};

// One round of local work. Holds a model replica and scratch memory, so one instance serves any number of
// clients one after another on one thread. Deterministic: the update depends on the global model, the task
// and the configuration only, bit for bit.
class LocalTrainer {
 public:
  virtual ~LocalTrainer() = default;
  // `global` holds the model's layout().size() floats. Throws whatever the model does (ClientTraining turns
  // it into one client's fault).
  virtual Update train(std::span<const float> global, const TrainTask& task) = 0;
  // With sync.pull = on_request train() only exchanges; this is the local training that follows. Both work on
  // the client's state.
  virtual void go_on(const TrainTask& task) { static_cast<void>(task); }
};

// An algorithm is a way to train locally.
class Algorithm {
 public:
  virtual ~Algorithm() = default;
  virtual AlgorithmTraits traits() const { return {}; }
  // Tensors that travel with the model for it. The server takes the plain mean of their updates.
  virtual std::vector<TensorSpec> companions(const ParameterLayout& model) const {
    static_cast<void>(model);
    return {};
  }
  virtual std::unique_ptr<LocalTrainer> make_trainer(const Options& options,
                                                     std::unique_ptr<Model> model) const = 0;
};

// `algorithm.name`.
const Registry<Algorithm>& algorithms();

}  // namespace gossamer
