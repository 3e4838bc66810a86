#include "models/exported/exported_module.h"

#include <torch/csrc/jit/frontend/lexer.h>
#include <torch/csrc/jit/serialization/import.h>
#include <torch/types.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <sstream>

#include "core/error.h"
#include "core/system/input_memory.h"
#include "core/text/printable.h"
#include "core/text/text.h"
#include "models/exported/exported_archive.h"
#include "models/exported/exported_graph.h"
#include "models/exported/exported_passes.h"
#include "models/torch_reason.h"
#include "models/torchscript/script_graph.h"

namespace gossamer::exported {
namespace {

namespace jit = torch::jit;

constexpr const char* kExportedClass = "__torch__.gossamer.Exported";

// Returns whether a name is safe in a saved module's code, into which libtorch writes it unescaped.
bool is_safe_name_in_code(const std::string& name) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (name.empty() || name.starts_with("__") || !std::ranges::all_of(name, is_plain)) return false;
  const bool is_word = std::ranges::all_of(name, [](unsigned char c) { return std::isalpha(c) != 0; });
  return !is_word || jit::Lexer(std::make_shared<jit::Source>(name)).cur().kind == jit::TK_IDENT;
}

// Splits a tensor's name into the submodules that lead to it, and its own name.
std::vector<std::string> split_tensor_name(const Tensor& tensor) {
  constexpr std::size_t kLongest = 1000, kDeepest = 32;
  std::vector<std::string> names(1);
  for (const char c : tensor.name.substr(0, kLongest)) {
    if (c == '.') {
      names.emplace_back();
    } else {
      names.back() += c;
    }
  }
  if (tensor.name.size() > kLongest || names.size() > kDeepest ||
      !std::ranges::all_of(names, is_safe_name_in_code))
    throw Refusal(
        "has a tensor " + printable_name(tensor.name) +
        ", whose name libtorch cannot save; use short ASCII names, without quotes and keywords of Python");
  return names;
}

// Refuses long chains of single-use results, along which libtorch's interpreter would overflow the stack.
void refuse_long_node_chains(jit::Graph& graph) {
  constexpr std::size_t kLongest = 3000;
  std::map<const jit::Node*, std::size_t> lengths;
  for (const jit::Node* node : graph.nodes()) {
    std::size_t& length = lengths[node];
    for (const jit::Value* input : node->inputs()) {
      if (input->uses().size() == 1) length = std::max(length, lengths[input->node()] + 1);
    }
    check_limit(length, kLongest, "calls in one chain");
  }
}

class ModuleBuilder {
 public:
  explicit ModuleBuilder(const Archive& archive) : archive_(archive), root_(new_module(kExportedClass)) {}

  // The module is saved and loaded before it gets its weights. So the code that trains is that of the run's
  // model.pt, and code that cannot be saved is refused before the run.
  jit::Module build() {
    define_forward();
    std::stringstream bytes;
    root_.save(bytes);
    jit::Module module = jit::load(bytes);
    for (const Tensor& tensor : archive_.program().tensors) {
      if (tensor.role == Tensor::Role::constant) continue;
      const std::vector<std::string> names = split_tensor_name(tensor);
      jit::Module owner = module;
      for (std::size_t i = 0; i + 1 < names.size(); ++i) owner = owner.attr(names[i]).toModule();
      owner.setattr(names.back(), read(tensor));
    }
    return module;
  }

 private:
  jit::Module new_module(const std::string& class_name) {
    constexpr std::size_t kMostModules = 4000;
    check_limit(++modules_, kMostModules, "submodules");
    jit::Module module(c10::QualifiedName(class_name), unit_);
    module.register_attribute("training", c10::BoolType::get(), true);
    return module;
  }

  at::Tensor read(const Tensor& tensor) {
    at::Tensor& storage = storages_[tensor.record];
    if (!storage.defined()) {
      const std::vector<std::uint8_t> bytes = archive_.read_tensor_record(tensor);
      storage = at::empty({std::ssize(bytes)}, at::kByte);
      std::ranges::copy(bytes, storage.data_ptr<std::uint8_t>());
    }
    return at::empty({0}, static_cast<at::ScalarType>(tensor.element_type))
        .set_(storage.storage(), tensor.offset, tensor.sizes, tensor.strides)
        .requires_grad_(tensor.role == Tensor::Role::trained);
  }

  void declare_tensor(const Tensor& tensor) {
    const std::vector<std::string> names = split_tensor_name(tensor);
    jit::Module owner = root_;
    for (std::size_t i = 0; i + 1 < names.size(); ++i) {
      if (!owner.hasattr(names[i]))
        owner.register_module(names[i], new_module("__torch__.gossamer.Part" + std::to_string(modules_)));
      owner = owner.attr(names[i]).toModule();
    }
    TORCH_CHECK(!owner.hasattr(names.back()), "two tensors have one name");
    const bool is_buffer = tensor.role == Tensor::Role::buffer;
    owner.register_attribute(names.back(), c10::TensorType::get(), placeholder_, !is_buffer, is_buffer);
  }

  std::shared_ptr<jit::Graph> build_graph(const Program& program, StoredTensorByValue& stored) {
    auto graph = std::make_shared<jit::Graph>();
    jit::Value* const self = graph->addInput("self")->setType(root_.type());
    std::map<std::pair<jit::Value*, std::string>, jit::Value*> attributes;
    const auto value_of = [&](const Tensor& tensor) {
      if (tensor.role == Tensor::Role::constant) return graph->insertConstant(read(tensor).clone());
      jit::Value* value = self;
      for (const std::string& name : split_tensor_name(tensor)) {
        jit::Value*& known = attributes[{value, name}];
        value = known = known != nullptr ? known : graph->insertGetAttr(value, name);
      }
      return value;
    };
    std::vector<jit::Value*> variables(program.variables);
    for (const Tensor& tensor : program.tensors) {
      variables.at(tensor.variable.index) = value_of(tensor);
      stored[variables[tensor.variable.index]] = &tensor;
    }
    emit_program(program, std::move(variables), *graph);
    adapt_exported_graph(*graph, stored);
    refuse_long_node_chains(*graph);
    return graph;
  }

  void define_forward() {
    const Program& program = archive_.program();
    const std::optional<Program>& second = archive_.evaluation();
    for (const Tensor& tensor : program.tensors) {
      if (tensor.role != Tensor::Role::constant) declare_tensor(tensor);
    }
    StoredTensorByValue stored;
    const auto training = build_graph(program, stored),
               evaluation = second ? build_graph(*second, stored) : training;
    root_.register_attribute(kExportWarning, c10::StringType::get(),
                             joined(differences_from_pytorch(*training, *evaluation, stored), "; "));
    if (!program.guards.empty())
      root_.register_attribute(kTrainingGuards, c10::ListType::ofStrings(), program.guards);
    if (second) root_.register_attribute(kEvaluationGuards, c10::ListType::ofStrings(), second->guards);
    add_method("forward", second ? choice_between_modes(training, evaluation) : training);
  }

  void add_method(const std::string& name, const std::shared_ptr<jit::Graph>& graph) {
    root_.type()->addMethod(unit_->create_function(c10::QualifiedName(kExportedClass, name), graph));
  }

  // Each mode is a method, since libtorch parses an `if` in a time that grows with the square of its length.
  std::shared_ptr<jit::Graph> choice_between_modes(const std::shared_ptr<jit::Graph>& training,
                                                   const std::shared_ptr<jit::Graph>& evaluation) {
    TORCH_CHECK(training->inputs().size() == evaluation->inputs().size(),
                "its two modes have different inputs");
    auto graph = std::make_shared<jit::Graph>();
    for (jit::Value* input : training->inputs()) graph->addInput()->copyMetadata(input);
    jit::Value* const mode = graph->insertGetAttr(graph->inputs().front(), "training");
    jit::Node* const branch = graph->insertNode(graph->create(c10::prim::If, {mode}));
    for (const auto& [name, body] :
         {std::pair{"__train__", training}, std::pair{"__evaluate__", evaluation}}) {
      add_method(name, body);
      jit::Block* const block = branch->addBlock();
      jit::Node* const call = block->appendNode(graph->create(c10::prim::CallMethod, graph->inputs()));
      call->s_(c10::attr::name, name);
      block->registerOutput(call->output()->setType(body->outputs().front()->type()));
    }
    graph->registerOutput(branch->output());
    return graph;
  }

  const Archive& archive_;
  std::shared_ptr<jit::CompilationUnit> unit_ = std::make_shared<jit::CompilationUnit>();
  std::size_t modules_ = 0;
  jit::Module root_;
  at::Tensor placeholder_ = at::zeros({1});
  std::map<std::string, at::Tensor> storages_;  // the loaded storages, by record name
};

}  // namespace

torch::jit::Module load_exported_module(const std::string& path) {
  std::ifstream bytes(path, std::ios::binary);
  const Archive archive(path, bytes);
  try {
    return within_memory(path, [&] { return ModuleBuilder(archive).build(); });
  } catch (const FileError&) {
    throw;
  } catch (const Refusal& refusal) {
    throw FileError(path + ": " + refusal.what());
  } catch (const std::exception& error) {
    throw FileError(path + ": libtorch cannot load its graph: " + printable(torch_reason(error)));
  }
}

}  // namespace gossamer::exported
