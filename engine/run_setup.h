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
#include "core/metrics/metrics.h"
#include "core/metrics/spent_epsilons.h"
#include "core/options.h"
#include "core/run_folder.h"
#include "engine/rules/combinations.h"

namespace gossamer {

class Coordinator;
class ProgressPrinter;
class Strategy;
class Transport;

// Describes the data set to the engine, which never reads it. The defaults suit a user's own loop.
struct DatasetFacts {
  std::int64_t classes = 0;
  std::size_t scale_width = 0;       // the number of means that clients agree on; 0 without a shared scale
  std::vector<float> given_scale{};  // data.shared_scale: means, then deviations
};

// The input of a run. The host (the CLI or the C interface) supplies the callbacks, and the engine calls them
// on the run's thread.
struct RunSetup {
  Options options;                              // resolved
  std::shared_ptr<const Parameters> initial{};  // released when the run begins
  DatasetFacts examples{};
  // Settings of local training that a user's loop is free to ignore. The summary lists them.
  std::vector<std::string> advisory_keys{};

  // Required. Writes a model version; `path` ends with .pt, and RunFolder::described() names the file beside
  // it. Throws RunError.
  std::function<void(const Parameters&, const std::filesystem::path& path, SpentEpsilons spent)> save_model{};
  // Required with server.evaluate = server.
  std::function<Evaluation(const Parameters&)> evaluate{};

  // The following are optional.
  std::function<bool()> stop_requested = [] { return false; };
  ProgressPrinter* progress = nullptr;
  // Called once the coordinator has the initial weights, so that the host can free its copy.
  std::function<void()> began{};
  // Called with the normalization statistics of data.standardize = shared, after the clients have computed
  // them or a checkpoint has restored them. The folder is null if the run has finished before.
  std::function<void(std::span<const float>, const RunFolder*)> scaled{};
  std::function<void(const RoundMetrics&)> recorded{};
  // Called once the summary and the models are written, also after a failure.
  std::function<void(const RunFolder&)> written{};

  // These two serve split learning, in which the server trains some layers and `initial` has only the
  // clients' tensors. `coordinator` replaces choose_coordinator(), and `listener` wraps the root's transport.
  std::function<std::unique_ptr<Coordinator>()> coordinator{};
  std::function<std::unique_ptr<Transport>(std::unique_ptr<Transport>)> listener{};
  std::uint64_t least_payload_bytes = 0;  // for frames that may be longer than the model

  // Used with server.strategy. The extras are appended to the parameters of `initial` when it is set up.
  Strategy* strategy = nullptr;
  std::vector<TensorSpec> extras{};

  // Called before the first round. If the run is resumed, the folder holds its earlier rounds.
  std::function<void(const RunFolder&)> opened{};
  // Called with the total epsilon of the privacy ledger, before `opened` and before each noisy release.
  std::function<void(double epsilon)> spent{};
  RunsIn place = RunsIn::zmq;
};

}  // namespace gossamer
