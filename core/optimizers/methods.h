#pragma once

#include <memory>

#include "core/optimizers/client_optimizer.h"

namespace gossamer {

std::unique_ptr<ClientOptimizer> make_sgd(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_adam(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_adamw(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_rmsprop(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_adagrad(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_adadelta(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_adamax(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_nadam(const Options&, FloatRoom room);
std::unique_ptr<ClientOptimizer> make_amsgrad(const Options&, FloatRoom room);

}  // namespace gossamer
