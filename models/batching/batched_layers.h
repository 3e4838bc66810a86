#pragma once

#include "models/batching/batching_rules.h"

namespace gossamer {

// Batching rules of operators that have weights. The first four record trained weights as layers in
// BatchedValues, or expand them per example.
void linear_rule(const BatchedCall& call);
void convolution_rule(const BatchedCall& call);
void embedding_rule(const BatchedCall& call);
void lstm_rule(const BatchedCall& call);
// Batching rules of norms over the last axes, and of norms within the channels of one image.
void trailing_norm_rule(const BatchedCall& call);
void channel_norm_rule(const BatchedCall& call);
void prelu_rule(const BatchedCall& call);

}  // namespace gossamer
