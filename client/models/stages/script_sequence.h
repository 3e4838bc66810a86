#pragma once

#include <torch/csrc/jit/api/module.h>

#include <memory>
#include <string>
#include <vector>

#include "client/models/networks/network.h"

namespace gossamer {

// The forward() of a module as blocks. A block ends behind the call of a part, as soon as one tensor is all
// that the later code needs. The parts of a torch.nn.Sequential count one by one.
class ScriptSequence {
 public:
  struct Link {
    std::string name;                // the last part that it calls
    std::vector<std::string> calls;  // all of them
    // The attributes that it touches, with everything inside them; "" is the whole module.
    std::vector<std::string> uses;

    bool has_use_of(const std::string& attribute) const;
  };

  explicit ScriptSequence(const torch::jit::Module& module);

  const std::vector<Link>& links() const noexcept { return links_; }
  // These blocks as a forward(), which takes the module first.
  std::shared_ptr<torch::jit::Graph> graph(BlockRange blocks) const;
  c10::FunctionSchema schema(BlockRange blocks) const;

 private:
  struct Border {
    std::size_t node;          // the first one behind it
    torch::jit::Value* value;  // null at the beginning
  };
  void find_links();

  c10::FunctionSchema schema_;
  std::shared_ptr<torch::jit::Graph> graph_;
  std::vector<torch::jit::Node*> nodes_;
  std::vector<Link> links_;
  std::vector<Border> borders_;  // one more than links
};

// Makes these blocks the module's forward(). Requires that the module has not run yet.
void keep_only(const torch::jit::Module& module, BlockRange blocks);

}  // namespace gossamer
