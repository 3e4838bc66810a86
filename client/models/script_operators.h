#pragma once

namespace gossamer {

// The layers of built-in models as TorchScript operators. Each takes the arguments of ATen's operator, and
// falls back to it if no faster layer fits them. A result may have its channels last.
inline constexpr const char* kScriptConvolution = "gossamer::conv2d";
// With ReLU and a max-pool of 2x2 behind it.
inline constexpr const char* kScriptPooledConvolution = "gossamer::pooled_conv2d";
inline constexpr const char* kScriptNorm = "gossamer::batch_norm";
inline constexpr const char* kScriptNormRelu = "gossamer::batch_norm_relu";
// Returns its argument, whose gradient will be contiguous when it reaches the operator that made the
// argument.
inline constexpr const char* kScriptContiguousGradient = "gossamer::contiguous_gradient";

// Any thread, any number of times.
void register_script_operators();

}  // namespace gossamer
