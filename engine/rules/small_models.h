#pragma once

#include "core/options.h"
#include "core/registry.h"

// The settings of 8 bits and of distillation.
namespace gossamer {

MethodGroup quantization_descriptions();
void add_quantization_options(OptionSchema& schema);
// For resolve(); throws ConfigError. May set quantization.warmup_rounds.
void check_quantization(Options& options);

void add_distillation_options(OptionSchema& schema);

}  // namespace gossamer
