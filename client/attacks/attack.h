#pragma once

#include <memory>
#include <span>

#include "client/descriptions.h"
#include "client/trainers/trainer.h"
#include "core/registry.h"
#include "core/rng.h"

namespace gossamer {

// What bad clients do, for experiments with aggregators that are to withstand them. Immutable.
class Attack {
 public:
  virtual ~Attack() = default;

  // The examples to train on, in place of the client's own.
  virtual std::shared_ptr<const ExampleSet> examples(std::shared_ptr<const ExampleSet> own) const {
    return own;
  }

  // The honest updates that the attackers could make for this model, float by float.
  struct Estimate {
    std::span<const float> mean, deviation;
  };
  // Whether forge() needs it: then every bad client trains for all of them.
  virtual bool estimates() const { return false; }
  // Changes the update that came of the training to what is sent.
  virtual void forge(std::span<float> update, const Estimate& estimate, Rng& rng) const {
    static_cast<void>(update), static_cast<void>(estimate), static_cast<void>(rng);
  }
};

// `attack.name`. Null: none.
const Registry<Attack>& attacks();

// attack.clients of the clients are bad, drawn by run.seed: their training is attacked, and the others' is
// that of `honest`. `data` outlives the trainer.
std::unique_ptr<LocalTrainer> with_attack(const Options& options, const FederatedData& data,
                                          std::unique_ptr<LocalTrainer> honest);

}  // namespace gossamer
