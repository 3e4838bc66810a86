#pragma once

#include "client/trainers/rules/training_rules.h"
#include "client/trainers/trainer.h"
#include "core/options.h"

namespace gossamer {

inline void check_training(const Options& options, const Algorithm& algorithm) {
  check_training(options, algorithm.traits());
}

}  // namespace gossamer
