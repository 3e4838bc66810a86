#include "gpu/choice.h"

#include <cstdlib>
#include <string>
#include <string_view>

#include "core/error.h"
#include "core/text/parsing.h"

namespace gossamer {
namespace {

std::optional<std::int64_t> parse_gpu_number(std::string_view text) {
  const auto number = parse_number<std::int64_t>(text);
  return number >= 0 ? number : std::nullopt;
}

// Returns this process's local rank. SLURM_LOCALID comes last: a Slurm script's children all inherit its 0.
std::int64_t local_rank_of_process(const Options& options) {
  const auto variable = [](const char* name) {
    const char* const text = std::getenv(name);
    return parse_gpu_number(text == nullptr ? "" : text);
  };
  if (const auto rank = variable("OMPI_COMM_WORLD_LOCAL_RANK")) return *rank;
  if (const auto rank = variable("LOCAL_RANK")) return *rank;
  if (options.schema().find("client.id") != nullptr && options.integer("client.id") >= 0)
    return options.integer("client.id");
  return variable("SLURM_LOCALID").value_or(0);
}

}  // namespace

std::optional<WantedGpu> wanted_gpu(const Options& options) {
  if (options.schema().find("run.device") == nullptr) return std::nullopt;
  const std::string& device = options.text("run.device");
  if (device == "cpu") return std::nullopt;
  if (device == "cuda") return WantedGpu{.number = local_rank_of_process(options)};
  constexpr std::string_view kPrefix = "cuda:";
  if (device.starts_with(kPrefix)) {
    if (const auto number = parse_gpu_number(std::string_view(device).substr(kPrefix.size())))
      return WantedGpu{.number = *number, .is_named = true};
  }
  throw ConfigError("run.device = " + device + ": expected cpu, cuda, or cuda:N for the GPU number N from 0");
}

int choose_gpu(const Options& options, int visible) {
  const WantedGpu wanted = wanted_gpu(options).value_or(WantedGpu{});
  const std::string chosen = "run.device = " + options.text("run.device");
  if (visible == 0)
    throw RunError(chosen + ": this libtorch has no CUDA, or finds no GPU; use run.device = cpu");
  if (wanted.is_named && wanted.number >= visible) {
    throw RunError(chosen + ": the last GPU that this process sees is cuda:" + std::to_string(visible - 1) +
                   "; see also CUDA_VISIBLE_DEVICES");
  }
  return static_cast<int>(wanted.number % visible);
}

}  // namespace gossamer
