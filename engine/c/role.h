#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/updates/journey.h"
#include "core/evaluator.h"
#include "core/options.h"
#include "core/update.h"
#include "engine/c/tensors.h"

namespace gossamer {

// The run's side of a strategy's request. The loop's thread calls it while the run's thread waits.
struct StrategyCall {
  std::size_t updates = 0;
  std::function<void(std::size_t index, std::span<float> values)> read_update{};
  std::function<void(const gossamer_decision&)> take{};  // changes nothing if it throws CallError
};

// A gossamer_request before it has an id.
struct LoopRequest {
  gossamer_task task = GOSSAMER_IDLE;
  ClientId client = -1;
  Round round = 0;
  SharedFloats model{};
  std::string text{};
  double learning_rate = 0;
  std::int64_t steps = 0;
  std::uint64_t seed = 0;
  std::int64_t examples = 0;  // the client's, for a result that has no number
  std::string state{};        // client/loop_state.h
  std::string folder{};       // later requests repeat it
  std::uint64_t ticket = 0;   // the role's own key
  std::shared_ptr<const Mask> mask{};
  std::uint64_t model_checksum = 0;
  std::uint64_t batch = 0;
  SharedBytes narrow{};  // in place of `model` (core/tensors/narrow_form.h)
  std::string settings{};
  const StrategyCall* call = nullptr;  // valid until the request is answered or called off
  std::optional<gossamer_lots> lots{};

  bool has_model() const noexcept { return model.size() + narrow.size() > 0; }
};

// The arguments of gossamer_batch().
struct Batching {
  std::size_t size = 0;
  std::size_t open = 0;
};

// GOSSAMER_TRAIN or GOSSAMER_EVALUATE with advice and state. It shares `work.model`, and has no `examples`.
LoopRequest request_for(const Options& options, const Assignment& work);
// For Journey::reply().
CompressedUpdate evaluation_answer(const Evaluation& evaluation);

// No update in this round.
struct Skip {
  std::optional<std::string> error{};
};

// StrategyCall::take() has accepted the answer.
struct Decided {};

// To GOSSAMER_TRAIN an Update or a Skip, to GOSSAMER_EVALUATE an Evaluation, to GOSSAMER_QUESTION bytes,
// or to any request the loop's reason as a Fault.
struct LoopAnswer {
  std::variant<std::monostate, Update, Evaluation, Fault, Skip, Decided, SharedBytes>
      content{};                       // monostate: called off
  std::optional<std::string> state{};  // not set: unchanged
  bool has_change = false;             // an Update's parameters are not all zero
};

// "client 3, round 7: " and the text.
std::string located(ClientId client, Round round, const std::string& text);

// The part that a process has in a run, behind a handle of gossamer.h. The handle checks the order of calls:
// each answer is to an open request, and fits its task.
class LoopRole {
 public:
  using Clock = std::chrono::steady_clock;
  virtual ~LoopRole() = default;

  // Not called again after GOSSAMER_FINISHED or an exception.
  virtual LoopRequest next(Clock::time_point deadline) = 0;
  virtual void declare(LoopTensors tensors, std::int64_t examples) = 0;
  virtual void answer(const LoopRequest& request, LoopAnswer answer) = 0;
  virtual bool called_off(const LoopRequest& request) = 0;
  virtual void stop() = 0;

  // Whether next() may be called while requests are open.
  virtual bool allows_several() const = 0;
  // Only for a role that allows several, before declare().
  virtual void batch(Batching) {}
  // Likewise, after GOSSAMER_FINISHED.
  virtual std::string state_of(ClientId) const { return {}; }
  // Before declare(). The arguments are those of gossamer_strategy().
  virtual void use_strategy(std::uint32_t /*parts*/, LoopTensors /*extras*/) {
    throw wrong_call("only a server or a simulation has a strategy");
  }
  // Before the first next(), for a role that does not allow several.
  virtual std::optional<std::vector<std::string>> permitted_questions() const { return std::nullopt; }
  virtual void use_questions() = 0;
  virtual std::optional<int> descriptor() const = 0;
  // From GOSSAMER_DECLARE on; a server has its tensors once they are declared.
  virtual const Options& options() const = 0;
  virtual RunTensors tensors() const = 0;
};

// All throw ConfigError and FileError for faults that are known before the run.
std::unique_ptr<LoopRole> make_client_role(const Options& given, bool evaluates);
std::unique_ptr<LoopRole> make_server_role(Options given, bool evaluates);
std::unique_ptr<LoopRole> make_simulation_role(Options given, bool evaluates,
                                               std::vector<std::int64_t> examples);

}  // namespace gossamer
