#pragma once

#include <memory>
#include <string>

#include "core/optimizers/client_optimizer.h"

namespace gossamer {

std::unique_ptr<ClientOptimizer> make_sgd(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_adam(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_adamw(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_rmsprop(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_adagrad(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_adadelta(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_adamax(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_nadam(const Options&, std::size_t parameter_count);
std::unique_ptr<ClientOptimizer> make_amsgrad(const Options&, std::size_t parameter_count);

// Adam whose moments' keys begin with `prefix`.
std::unique_ptr<ClientOptimizer> make_adam_by(const std::string& prefix, const Options&,
                                              std::size_t parameter_count);

}  // namespace gossamer
