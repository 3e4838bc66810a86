#pragma once

namespace gossamer {

// The layers of built-in models as TorchScript operators. Each takes the arguments of ATen's operator, and
// falls back to it if no faster layer fits them. A result may have its channels last.
inline constexpr const char* kScriptConvolution = "gossamer::conv2d";
// A convolution fused with a ReLU and a 2x2 max-pool.
inline constexpr const char* kScriptPooledConvolution = "gossamer::pooled_conv2d";
inline constexpr const char* kScriptNorm = "gossamer::batch_norm";
inline constexpr const char* kScriptNormRelu = "gossamer::batch_norm_relu";
inline constexpr const char* kScriptSequenceConvolution = "gossamer::conv1d";
inline constexpr const char* kScriptGroupNorm = "gossamer::group_norm";
inline constexpr const char* kScriptGroupNormRelu = "gossamer::group_norm_relu";
inline constexpr const char* kScriptLstm = "gossamer::lstm";
// The linear and fused attention operators keep the memory layout of ATen's result.
inline constexpr const char* kScriptLinear = "gossamer::linear";
inline constexpr const char* kScriptFusedAttention = "gossamer::fused_attention";
// ATen's dropout and attention operators with the random numbers of script_dropout.h; they are not faster.
inline constexpr const char* kScriptDropout = "gossamer::dropout";
inline constexpr const char* kScriptDropoutInPlace = "gossamer::dropout_";
inline constexpr const char* kScriptFeatureDropout = "gossamer::feature_dropout";
inline constexpr const char* kScriptFeatureDropoutInPlace = "gossamer::feature_dropout_";
inline constexpr const char* kScriptAttention = "gossamer::attention";
// A contiguous() that is faster for tensors whose channels are last.
inline constexpr const char* kScriptContiguous = "gossamer::contiguous";
// Returns its argument, whose gradient will be contiguous when it reaches the operator that made the
// argument.
inline constexpr const char* kScriptContiguousGradient = "gossamer::contiguous_gradient";
// The operator form of with_safe_norm_gradient().
inline constexpr const char* kScriptSafeNormGradient = "gossamer::safe_norm_gradient";

// Registers the operators above with TorchScript. Thread-safe and idempotent.
void register_script_operators();

}  // namespace gossamer
