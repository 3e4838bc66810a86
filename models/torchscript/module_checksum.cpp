#include "models/torchscript/module_checksum.h"

#include <torch/csrc/jit/api/function_impl.h>
#include <torch/csrc/jit/passes/inliner.h>
#include <torch/script.h>

#include <algorithm>
#include <set>
#include <sstream>

#include "core/checksum.h"
#include "core/files.h"
#include "models/stages/lazy_module.h"
#include "models/torchscript/script_graph.h"
#include "models/torchscript/script_state.h"

namespace gossamer {
namespace {

std::uint64_t checksum_of_tensor(const at::Tensor& tensor) {
  if (!tensor.defined()) return 0;
  const at::Tensor dense = (tensor.layout() == at::kStrided ? tensor : tensor.to_dense()).contiguous();
  return checksum_of(std::span(static_cast<const std::byte*>(dense.data_ptr()), dense.nbytes()));
}

// Removes class names from code: they depend on the exporting script, and on what it compiled before.
std::string without_class_names(const std::string& code) {
  std::string rest;
  for (std::size_t at = 0; at < code.size();) {
    const std::size_t name = std::min(code.find("__torch__.", at), code.size());
    rest.append(code, at, name - at);
    at = code.find_first_of(" ,)]?\n", name);
  }
  return rest;
}

void describe_code(torch::jit::Function& function, std::ostream& out) {
  const auto graph = torch::jit::toGraphFunction(function).graph()->copy();
  torch::jit::Inline(*graph);
  out << without_class_names(graph->toString(false));
  for (const torch::jit::Node* node : all_nodes(graph->block())) {
    const c10::Symbol value = c10::attr::value;
    if (node->hasAttribute(value) && node->kindOf(value) == torch::jit::AttributeKind::t)
      out << checksum_of_tensor(node->t(value)) << '\n';
  }
}

void describe_attributes(const LazyModule& lazy, std::ostream& out) {
  const torch::jit::Module& module = lazy.module();
  std::set<std::string> travelling;
  for (const auto& parameter : module.named_parameters()) {
    if (fits_among_values(parameter.value, /*is_buffer=*/false)) travelling.insert(parameter.name);
  }
  for (const auto& buffer : module.named_buffers()) {
    if (fits_among_values(buffer.value, /*is_buffer=*/true) || buffer.name.ends_with("num_batches_tracked"))
      travelling.insert(buffer.name);
  }
  for (const auto& attribute : module.named_attributes()) {
    if (attribute.value.isObject() || attribute.value.isNone() || travelling.contains(attribute.name))
      continue;
    for (const at::Tensor& tensor : tensors_in(attribute.value))
      lazy.attach(tensor, FileMapping::Access::read);
    out << attribute.name << '=';
    if (attribute.value.isTensor()) {
      out << checksum_of_tensor(attribute.value.toTensor()) << '\n';
    } else {
      out << attribute.value << '\n';
    }
  }
}

}  // namespace

std::string module_checksum(const std::string& path, bool with_loss) {
  std::ostringstream described;
  try {
    const LazyModule lazy{ModuleFile(path)};
    const torch::jit::Module& module = lazy.module();
    for (torch::jit::Function* hook : module.type()->getForwardPreHooks()) describe_code(*hook, described);
    describe_code(module.get_method("forward").function(), described);
    for (torch::jit::Function* hook : module.type()->getForwardHooks()) describe_code(*hook, described);
    if (with_loss) describe_code(module.get_method("loss").function(), described);
    describe_attributes(lazy, described);
  } catch (const std::exception&) {
    return {};  // the model's own loader names the reason
  }
  return std::to_string(checksum_of(described.str()));
}

}  // namespace gossamer
