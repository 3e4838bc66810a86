#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/evaluator.h"
#include "core/layout.h"
#include "core/metrics.h"
#include "core/options.h"
#include "core/run_folder.h"
#include "core/spent_epsilons.h"

namespace gossamer {

class Coordinator;
class ProgressPrinter;
class Strategy;
class Transport;

// All that the engine knows of the examples. The defaults suit a model that it does not know.
struct ExampleFacts {
  std::int64_t classes = 0;
  std::size_t scale_width = 0;       // the number of means that clients agree on; 0 without a shared scale
  std::vector<float> given_scale{};  // data.shared_scale: means, then deviations
};

// The input of a run. The functions are its host's, and are called on the thread that runs it.
struct RunSetup {
  Options options;                              // resolved
  std::shared_ptr<const Parameters> initial{};  // released when the run begins
  ExampleFacts examples{};
  // Keys of local training that the clients' loops may or may not follow; the summary lists them.
  std::vector<std::string> advisory_keys{};

  // Required. Writes a model version; `path` ends with .pt, and RunFolder::described() names the file beside
  // it. Throws RunError.
  std::function<void(const Parameters&, const std::filesystem::path& path, SpentEpsilons spent)> save_model{};
  // Required with server.evaluate = server.
  std::function<Evaluation(const Parameters&)> evaluate{};

  // The following are optional.
  std::function<bool()> stop_requested = [] { return false; };
  ProgressPrinter* progress = nullptr;
  // The coordinator has the initial values, so the host may free its own.
  std::function<void()> began{};
  // The clients have agreed on this scale (data.standardize = shared), now or before a checkpoint.
  std::function<void(std::span<const float>, const RunFolder&)> scaled{};
  std::function<void(const RoundMetrics&)> recorded{};
  // Summary and models are in this folder, also after a failure.
  std::function<void(const RunFolder&)> written{};

  // For a server that trains some layers itself, whose `initial` has only the clients' tensors. The first
  // replaces choose_coordinator(), and the second wraps the transport on which the root listens.
  std::function<std::unique_ptr<Coordinator>()> coordinator{};
  std::function<std::unique_ptr<Transport>(std::unique_ptr<Transport>)> listener{};
  std::uint64_t least_payload_bytes = 0;  // for frames that may be longer than the model

  // With server.strategy. The extras are appended to the parameters of `initial` when it is set up.
  Strategy* strategy = nullptr;
  std::vector<TensorSpec> extras{};

  // The launcher leaves no time to save after a signal, so the run writes extra checkpoints.
  bool may_be_killed = false;
  // Before the first round. The folder has the earlier rounds of a resumed run.
  std::function<void(const RunFolder&)> opened{};
  // The ledger's total, before `opened` and before each release.
  std::function<void(double epsilon)> spent{};
};

}  // namespace gossamer
