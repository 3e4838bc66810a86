#pragma once

#include <ATen/core/function_schema.h>
#include <ATen/core/stack.h>

#include <string_view>

#include "models/batching/batched_values.h"

namespace gossamer {

// A call of an operator with an argument that is not a constant. Methods throw NotBatchable.
struct BatchedCall {
  BatchedValues& values;
  const c10::FunctionSchema& schema;
  torch::jit::Operation& operation;
  torch::jit::Stack& stack;  // the arguments, then the results

  // Returns the named argument; null if the operator has none of this name.
  c10::IValue* find(std::string_view name) const;
  c10::IValue& argument(std::string_view name) const;
  // Returns the named tensor argument; undefined if it is None or does not exist.
  at::Tensor tensor(std::string_view name) const;
  // Throws NotBatchable unless the condition holds.
  void require(bool condition) const;
  // Requires that the arguments from this position on are constants.
  void require_constant_arguments(std::size_t first) const;
  // Runs the operator on the stack; all results are batched.
  void run() const;
  // Runs the operator with the axis of examples merged into the first axis of its first argument.
  void run_with_merged_batch_axis() const;
  void set_result(const at::Tensor& result) const;
};

// Computes for each example the results that the operator gives for that example alone. No rule lets an
// operator work along the axis of the examples, and none has a result that is not batched if it depends on
// them.
using BatchingRule = void (*)(const BatchedCall& call);

// Returns the rule for an operator's qualified name; null if it has none.
BatchingRule batching_rule(std::string_view name);

// Returns whether an operator only moves values in and out of containers, or reads the type of a tensor. It
// then needs no rule.
bool needs_no_batching_rule(std::string_view name, const torch::jit::Stack& arguments);

}  // namespace gossamer
