#pragma once

#include <torch/csrc/jit/api/module.h>

#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "models/batching/batching_rules.h"
#include "models/model.h"

namespace gossamer {

// Runs a module's forward() as it would run on each example alone, but on all of them at once, and traces its
// layers for DP-SGD. The module sees the shapes of a batch of one, and the examples lie on a further axis
// that it cannot name (as with vmap). Only operators with a BatchingRule get such tensors, in every pass
// anew. So neither an example nor their number has any effect on another example. Not thread-safe.
class BatchedPass {
 public:
  // `forward` replaces the module's own graph. `parameters` are the trained ones, and must outlive the pass.
  BatchedPass(const torch::jit::Module& module, torch::jit::Function& forward,
              const NamedTensors& parameters);

  // Returns a function to call once in place of forward(), with `examples` on the first axis of each tensor.
  // It meets the contract of Model::forward_traced(), or throws: NotBatchable, or an error of the module.
  std::unique_ptr<torch::jit::Function> tracing(std::int64_t examples, std::vector<LayerTrace>& traces);

 private:
  struct Operator {
    torch::jit::Operation operation;
    BatchingRule rule;
    bool draws;
  };

  void run(torch::jit::Stack& stack, BatchedValues& values);
  // Each replaces the inputs of a block or node on `stack` by its outputs.
  void run_block(torch::jit::Block* block, torch::jit::Stack& stack, BatchedValues& values);
  void run_node(torch::jit::Node* node, torch::jit::Stack& stack, BatchedValues& values);
  void run_loop(torch::jit::Node* node, torch::jit::Stack& stack, BatchedValues& values);
  void run_operator(torch::jit::Node* node, torch::jit::Stack& stack, BatchedValues& values);
  void load(at::ArrayRef<torch::jit::Value*> names, torch::jit::Stack& stack) const;
  void store(at::ArrayRef<torch::jit::Value*> names, torch::jit::Stack& stack);

  std::shared_ptr<torch::jit::Graph> graph_;
  c10::FunctionSchema schema_;
  const NamedTensors& parameters_;
  bool has_hooks_;
  std::unordered_map<const torch::jit::Node*, Operator> operators_;
  std::vector<c10::IValue> variables_;  // the graph's values during a pass, by Value::unique()
};

}  // namespace gossamer
