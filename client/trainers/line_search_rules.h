#pragma once

#include "client/descriptions.h"

namespace gossamer {

AlgorithmRules lbfgs_rules();
AlgorithmRules conjugate_gradient_rules();

}  // namespace gossamer
