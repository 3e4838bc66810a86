#pragma once

#include <cstddef>
#include <cstdint>

#include "models/kernels/product_kernels.h"

namespace gossamer {

// Dropout that decides on each value from `key` and the value's index, alike on any CPU. So the backward pass
// recomputes the mask instead of storing it. The probability is rounded to a multiple of 2^-16.
struct DropoutMask {
  std::uint64_t key = 0;
  double probability = 0;
  std::size_t first = 0;  // the index of x[0]
};
// Applies dropout: y = x times 0 or 1 / (1 - probability). x and y may be the same array.
void apply_dropout_mask(const DropoutMask& mask, const float* x, std::size_t count, float* y);

// One head of one example: y = dropout(softmax(scale * query key^T + addend)) value. A query without a
// visible key gives zeros. NaN stays.
struct AttentionHead {
  std::size_t queries, keys, width, value_width;
  MatrixLines<const float> query, key, value;
  float scale;
  DropoutMask dropout;
  bool is_causal;  // query i sees no key beyond i; requires as many queries as keys
  float* weights;  // [queries, keys], before dropout: written by the forward pass for the backward pass
};
// Runs the forward pass of one head. addend.values is null if nothing is added to the scores.
void attend(const AttentionHead& head, MatrixLines<const float> addend, MatrixLines<float> y);

struct AttentionGradients {
  MatrixLines<float> grad_query, grad_key, grad_value;
};
void attend_back(const AttentionHead& head, MatrixLines<const float> grad_y,
                 const AttentionGradients& gradients);

}  // namespace gossamer
