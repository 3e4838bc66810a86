#pragma once

#include "client/models/batching/batching_rules.h"

namespace gossamer {

// The batching rules of operators that have weights. Trained weights of the first four become layers of
// BatchedValues, or are expanded.
void linear_rule(const BatchedCall& call);
void convolution_rule(const BatchedCall& call);
void embedding_rule(const BatchedCall& call);
void lstm_rule(const BatchedCall& call);
// Norms over the last axes, and within the channels of one image.
void trailing_norm_rule(const BatchedCall& call);
void channel_norm_rule(const BatchedCall& call);
void prelu_rule(const BatchedCall& call);

}  // namespace gossamer
