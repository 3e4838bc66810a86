#pragma once

#include "core/options.h"
#include "core/registry.h"

// The keys of 8 bits and of distillation, and their rules. The checks are for resolve(), and throw
// ConfigError.
namespace gossamer {

MethodGroup quantization_descriptions();
void add_quantization_options(OptionSchema& schema);
// May set quantization.warmup_rounds.
void check_quantization(Options& options);

void add_distillation_options(OptionSchema& schema);
void check_distillation(const Options& options);

}  // namespace gossamer
