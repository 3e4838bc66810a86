#pragma once

#include <memory>

#include "client/trainers/trainer.h"

namespace gossamer {

std::unique_ptr<Algorithm> make_lbfgs(const Options&);
std::unique_ptr<Algorithm> make_conjugate_gradient(const Options&);

}  // namespace gossamer
