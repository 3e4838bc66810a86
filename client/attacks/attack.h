#pragma once

#include <memory>
#include <span>

#include "client/attacks/forgery.h"
#include "client/descriptions.h"
#include "client/trainers/trainer.h"
#include "core/registry.h"
#include "core/rng.h"

namespace gossamer {

// `attack.name`. Null: none.
const Registry<Attack>& attacks();

// attack.clients of the clients are bad, drawn by run.seed: their training is attacked, and the others' is
// that of `honest`. `data` outlives the trainer.
std::unique_ptr<LocalTrainer> with_attack(const Options& options, const FederatedData& data,
                                          std::unique_ptr<LocalTrainer> honest);

}  // namespace gossamer
