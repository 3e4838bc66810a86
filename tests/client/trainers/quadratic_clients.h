#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "client/trainers/trainer.h"
#include "tests/client/trainers/support.h"

namespace gossamer::testing {

// One parameter that begins at 3, and the companions of the algorithm.
inline std::unique_ptr<Model> quadratic_with_companions(const Options& options) {
  auto model = std::make_unique<Quadratic>(3.0F);
  if (auto companions = algorithms().make(options)->companions(*model->layout()); !companions.empty())
    model->add_companions(std::move(companions));
  return model;
}

// Clients with a (x - b)^2 / 2 each, and a server that adds the weighted mean of their updates.
class QuadraticClients {
 public:
  struct Client {
    float a, b;
    std::int64_t steps = 0;  // 0: as configured
  };
  QuadraticClients(const Options& options, std::vector<Client> clients)
      : uniform_(options.text("server.weighting") == "uniform"),
        clients_(std::move(clients)),
        states_(clients_.size()) {
    auto model = quadratic_with_companions(options);
    global_.assign(model->values().begin(), model->values().end());
    trainer_ = algorithms().make(options)->make_trainer(options, std::move(model));
  }

  // A round of everybody.
  void train(Round round) {
    std::vector<double> sum(global_.size());
    double weights = 0;
    for (std::size_t i = 0; i < clients_.size(); ++i) {
      TrainTask task{static_cast<ClientId>(i), round, quadratic(clients_[i].a, clients_[i].b), &states_[i]};
      task.steps = clients_[i].steps;
      const Update update = trainer_->train(global_, task);
      const double weight = uniform_ ? 1 : update.info.weight;
      for (std::size_t j = 0; j < sum.size(); ++j) sum[j] += weight * static_cast<double>(update.values[j]);
      weights += weight;
    }
    for (std::size_t j = 0; j < sum.size(); ++j) global_[j] += static_cast<float>(sum[j] / weights);
  }
  float model() const { return global_[0]; }
  float common() const { return global_[1]; }
  float mean_of_own() const {
    float sum = 0;
    for (const TrainingState& state : states_) sum += state.begin()->second[0];
    return sum / static_cast<float>(states_.size());
  }

 private:
  bool uniform_;
  std::unique_ptr<LocalTrainer> trainer_;
  std::vector<Client> clients_;
  std::vector<TrainingState> states_;
  FloatBuffer global_;
};

}  // namespace gossamer::testing
