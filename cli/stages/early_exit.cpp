#include "cli/stages/early_exit.h"

#include <cmath>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "core/checksum.h"
#include "core/error.h"
#include "core/files.h"
#include "core/tensors/safetensors.h"
#include "core/text/text.h"
#include "models/networks/network_model.h"
#include "models/stages/stage_models.h"

namespace gossamer {

std::unique_ptr<ModelStage> make_exit_stage(const Options& options, const SplitPlan& plan) {
  const Network& exit = *plan.exit;
  return make_stage(std::make_unique<NetworkModel>(options, exit, exit.whole()),
                    {.input = exit.input, .output = plan.logits, .is_last = true});
}

std::filesystem::path exit_file_of(std::filesystem::path model) {
  return model.replace_extension(".exit.safetensors");
}

void write_exit_file(const std::filesystem::path& path, const ExitFile& exit) {
  Safetensors content;
  for (const TensorSpec& tensor : exit.tensors.layout->tensors()) {
    content.tensors.push_back(
        {tensor.name, "F32", tensor.shape,
         std::as_bytes(std::span(exit.tensors.values).subspan(tensor.offset, tensor.size))});
  }
  content.metadata = {
      {"cut", exit.cut}, {"weights_sha256", exit.weights_sha256}, {"threshold", shortest(exit.threshold)}};
  write_safetensors(path, content);
}

std::optional<ExitFile> read_exit_file(const std::filesystem::path& path) {
  if (std::error_code ignored; !std::filesystem::exists(path, ignored)) return std::nullopt;
  const std::string bytes = read_text(path);
  Safetensors content = parse_safetensors(path.string(), bytes);
  ExitFile exit{
      .cut = content.metadata["cut"], .weights_sha256 = content.metadata["weights_sha256"], .tensors = {}};
  const std::string& threshold = content.metadata["threshold"];
  char* end = nullptr;
  exit.threshold = std::strtod(threshold.c_str(), &end);
  bool is_valid = !exit.cut.empty() && !threshold.empty() && *end == '\0' && exit.threshold >= 0 &&
                  std::isfinite(exit.threshold);
  std::vector<TensorSpec> tensors;
  FloatBuffer& values = exit.tensors.values;
  for (const StoredTensor& tensor : content.tensors) {
    is_valid = is_valid && tensor.type == "F32" && !tensor.bytes.empty() && all_finite(tensor.bytes);
    if (!is_valid) break;
    const std::size_t floats = tensor.bytes.size() / sizeof(float);
    tensors.push_back({tensor.name, tensor.shape, 0, floats, TensorRole::parameter});
    values.resize(values.size() + floats);
    std::memcpy(&values[values.size() - floats], tensor.bytes.data(), tensor.bytes.size());
  }
  if (!is_valid || tensors.empty())
    throw FileError(path.string() + ": expected an exit with its cut, its threshold and finite floats");
  exit.tensors.layout = std::make_shared<const ParameterLayout>(std::move(tensors));
  return exit;
}

}  // namespace gossamer
