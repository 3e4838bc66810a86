#include "models/torchscript/script_guards.h"

#include <torch/types.h>

#include <algorithm>
#include <utility>

#include "core/error.h"
#include "models/exported/exported_program.h"
#include "models/torchscript/script_graph.h"

namespace gossamer {

ScriptGuards::ScriptGuards(const torch::jit::Module& module, const std::vector<c10::IValue>& arguments,
                           std::string path)
    : path_(std::move(path)) {
  const auto& declared = module.get_method("forward").function().getSchema().arguments();
  for (std::size_t i = 0; i < arguments.size(); ++i)
    sizes_.by_name[declared.at(i + 1).name()] = arguments[i].toTensor().sizes().vec();
  const auto known_in = [&](const char* attribute) {
    std::vector<std::string> guards;
    if (module.hasattr(attribute)) guards = module.attr(attribute).to<std::vector<std::string>>();
    std::erase_if(guards, [&](const std::string& guard) {
      if (exported::guard_holds(guard, sizes_).has_value()) return false;
      warning_ = "is right only if " + exported::printable_name(guard) + ", which Gossamer cannot check";
      return true;
    });
    return guards;
  };
  of_training_ = known_in(kTrainingGuards);
  of_evaluation_ = has_evaluation_graph(module) ? known_in(kEvaluationGuards) : of_training_;
}

at::Tensor ScriptGuards::run(bool training, const at::Tensor& features, const Pass& pass) {
  const std::int64_t examples = features.size(0);
  if (failed_guard(training, examples) == nullptr) return pass(features);
  std::vector<at::Tensor> parts;
  for (std::int64_t done = 0, size = 0; done < examples; done += size) {
    const std::int64_t left = examples - done;
    if (size == 0 || size > left) size = nearest_allowed_batch_size(training, left);
    if (training || size == 0)
      throw ConfigError(
          path_ + ": is right only if " + exported::printable_name(*failed_guard(training, examples)) +
          ", which excludes a batch of " + std::to_string(examples) + "; " +
          (size > 0 ? "let every batch have a size like client.batch_size = " + std::to_string(size)
                    : "export it with an example like the data") +
          ", or train the module in a Python loop");
    // Pads a part that would be too small by repeating the last example.
    const at::Tensor chosen = at::arange(done, done + size).clamp_max(examples - 1);
    const at::Tensor rows = pass(features.index_select(0, chosen.to(features.device())));
    parts.push_back(rows.narrow(0, 0, rows.size(0) / size * std::min(size, left)));
  }
  return at::cat(parts);
}

const std::string* ScriptGuards::failed_guard(bool training, std::int64_t examples) {
  sizes_.batch = std::max<std::int64_t>(examples, 2);  // the exporter assumes >= 2; its graphs work for 1
  for (const std::string& guard : training ? of_training_ : of_evaluation_) {
    if (!exported::guard_holds(guard, sizes_).value_or(true)) return &guard;
  }
  return nullptr;
}

// Returns the nearest batch size that the guards allow, a smaller one if possible; 0 if there is none.
std::int64_t ScriptGuards::nearest_allowed_batch_size(bool training, std::int64_t examples) {
  constexpr std::int64_t kLargest = 4096;
  for (std::int64_t size = std::min(examples, kLargest); size > 1; --size) {
    if (failed_guard(training, size) == nullptr) return size;
  }
  for (std::int64_t size = examples + 1; size <= kLargest; ++size) {
    if (failed_guard(training, size) == nullptr) return size;
  }
  return 0;
}

}  // namespace gossamer
