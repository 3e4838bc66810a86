#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "core/evaluator.h"
#include "core/options.h"
#include "core/update.h"
#include "engine/c/tensors.h"

namespace gossamer {

// A gossamer_request before it has an id.
struct LoopRequest {
  gossamer_task task = GOSSAMER_IDLE;
  ClientId client = -1;
  Round round = 0;
  SharedFloats model{};  // empty: there is none to load
  std::string text{};
  double learning_rate = 0;
  std::int64_t steps = 0;
  std::uint64_t seed = 0;
};

// The part that a process has in a run, behind a handle of gossamer.h. The handle checks the order of calls:
// each answer is to the last request, and fits its task.
class LoopRole {
 public:
  using Clock = std::chrono::steady_clock;
  virtual ~LoopRole() = default;

  // Not called again after GOSSAMER_FINISHED or an exception.
  virtual LoopRequest next(Clock::time_point deadline) = 0;
  virtual void declare(LoopTensors tensors, std::int64_t examples) = 0;
  virtual void report(const Evaluation& evaluation) = 0;
  // Only for a role that asks for training.
  virtual void submit(Update update) = 0;
  // To GOSSAMER_TRAIN or GOSSAMER_EVALUATE.
  virtual void fail(const std::string& reason) = 0;
  virtual bool called_off() = 0;

  // From GOSSAMER_DECLARE on; a server has its tensors once they are declared.
  virtual const Options& options() const = 0;
  virtual RunTensors tensors() const = 0;
};

// Both throw ConfigError and FileError for faults that are known before the run.
std::unique_ptr<LoopRole> make_client_role(Options given, bool evaluates);
std::unique_ptr<LoopRole> make_server_role(Options given, bool evaluates);

}  // namespace gossamer
