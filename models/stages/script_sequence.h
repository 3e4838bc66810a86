#pragma once

#include <torch/csrc/jit/api/module.h>

#include <memory>
#include <string>
#include <vector>

#include "models/networks/network.h"

namespace gossamer {

// Splits a module's forward() into blocks. A block ends after the call of a submodule, as soon as the later
// code needs only one tensor. The submodules of a torch.nn.Sequential count one by one.
class ScriptSequence {
 public:
  struct Link {
    std::string name;                // the last submodule that the block calls
    std::vector<std::string> calls;  // all submodules that the block calls
    // The attributes that the block touches, with everything inside them; "" is the whole module.
    std::vector<std::string> uses;

    bool has_use_of(const std::string& attribute) const;
  };

  explicit ScriptSequence(const torch::jit::Module& module);

  const std::vector<Link>& links() const noexcept { return links_; }
  // Returns these blocks as the graph of a forward(), whose first input is the module.
  std::shared_ptr<torch::jit::Graph> graph(BlockRange blocks) const;
  c10::FunctionSchema schema(BlockRange blocks) const;

 private:
  struct BlockBoundary {
    std::size_t node;          // index of the first node after the border
    torch::jit::Value* value;  // the tensor that crosses it; null before the first block
  };
  void find_links();

  c10::FunctionSchema schema_;
  std::shared_ptr<torch::jit::Graph> graph_;
  std::vector<torch::jit::Node*> nodes_;
  std::vector<Link> links_;
  std::vector<BlockBoundary> borders_;  // before, between and after links_
};

// Makes these blocks the module's forward(). Requires that the module has not run yet.
void restrict_to_blocks(const torch::jit::Module& module, BlockRange blocks);

}  // namespace gossamer
