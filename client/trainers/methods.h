#pragma once

#include <memory>
#include <string>
#include <utility>

#include "client/trainers/rules/algorithm_parts.h"
#include "client/trainers/trainer.h"

namespace gossamer {

std::unique_ptr<Algorithm> make_fedavg(const Options&);
std::unique_ptr<Algorithm> make_fedsgd(const Options&);
std::unique_ptr<Algorithm> make_fedprox(const Options&);
std::unique_ptr<Algorithm> make_local_sgd(const Options&);
std::unique_ptr<Algorithm> make_easgd(const Options&);
std::unique_ptr<Algorithm> make_eamsgd(const Options&);
std::unique_ptr<Algorithm> make_downpour(const Options&);
std::unique_ptr<Algorithm> make_fedasync(const Options&);
std::unique_ptr<Algorithm> make_fedbuff(const Options&);
std::unique_ptr<Algorithm> make_dc_asgd(const Options&);
std::unique_ptr<Algorithm> make_adaptive_tau(const Options&);
std::unique_ptr<Algorithm> make_sync_sgd(const Options&);
std::unique_ptr<Algorithm> make_scaffold(const Options&);
std::unique_ptr<Algorithm> make_fednova(const Options&);
std::unique_ptr<Algorithm> make_feddyn(const Options&);
std::unique_ptr<Algorithm> make_diloco(const Options&);
std::unique_ptr<Algorithm> make_codistillation(const Options&);
std::unique_ptr<Algorithm> make_lbfgs(const Options&);
std::unique_ptr<Algorithm> make_conjugate_gradient(const Options&);

// The trainer of fedavg and of what is a preset of it: local steps from the global model, and the difference.
std::unique_ptr<LocalTrainer> make_averaging_trainer(const Options& options, std::unique_ptr<Model> model);

// The trainer of client.optimizer_state = server, whose update is the negative gradient.
std::unique_ptr<LocalTrainer> make_gradient_trainer(const Options& options, std::unique_ptr<Model> model);

using TrainerFactory = std::unique_ptr<LocalTrainer> (*)(const Options&, std::unique_ptr<Model>);

// The algorithm that descriptions.cpp has under this name, with its trainer.
std::unique_ptr<Algorithm> make_algorithm(const std::string& name, TrainerFactory trainer);

template <class Trainer>
std::unique_ptr<Algorithm> make_algorithm(const std::string& name) {
  return make_algorithm(
      name, [](const Options& options, std::unique_ptr<Model> model) -> std::unique_ptr<LocalTrainer> {
        return std::make_unique<Trainer>(options, std::move(model));
      });
}

}  // namespace gossamer
