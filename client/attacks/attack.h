#pragma once

#include <memory>
#include <span>

#include "client/attacks/forgery.h"
#include "client/descriptions.h"
#include "client/trainers/trainer.h"
#include "core/registry.h"
#include "core/rng.h"

namespace gossamer {

// Returns the attacks that `attack.name` chooses from. The method "none" yields null.
const Registry<Attack>& attacks();

// Returns a trainer that runs the attack for attack.clients clients, drawn by run.seed, and uses `honest`
// unchanged for the others. `data` must outlive the trainer.
std::unique_ptr<LocalTrainer> with_attack(const Options& options, const FederatedData& data,
                                          std::unique_ptr<LocalTrainer> honest);

}  // namespace gossamer
