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

// The run's callbacks for a strategy's request. The loop's thread calls them while the run's thread waits.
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
  std::int64_t examples = 0;  // the client's declared number, used if the result gives none
  std::string state{};        // the client's saved state (client/state/loop_state.h)
  std::string folder{};       // the run folder; later requests repeat it
  std::uint64_t ticket = 0;   // the role's own id for this request
  std::shared_ptr<const Mask> mask{};
  std::uint64_t model_checksum = 0;
  std::uint64_t batch = 0;
  SharedBytes narrow{};  // the model in NarrowForm, in place of `model`
  std::string settings{};
  const StrategyCall* call = nullptr;  // valid until the request is answered or cancelled
  std::optional<gossamer_lots> lots{};

  bool has_model() const noexcept { return model.size() + narrow.size() > 0; }
};

// The arguments of gossamer_batch().
struct Batching {
  std::size_t size = 0;
  std::size_t open = 0;
};

// Returns the GOSSAMER_TRAIN or _EVALUATE request for `work`. It shares `work.model`; `examples` is not set.
LoopRequest make_loop_request(const Options& options, const Assignment& work);
// Packs an evaluation into the form that Journey::reply() sends.
CompressedUpdate evaluation_answer(const Evaluation& evaluation);

// The answer of a client that has no update in this round.
struct SkipAnswer {
  std::optional<std::string> error{};
};

// Marks an answer that StrategyCall::take() has accepted.
struct AcceptedDecision {};

// The loop's answer: an Update or a Skip for GOSSAMER_TRAIN, an Evaluation for GOSSAMER_EVALUATE, bytes for
// GOSSAMER_QUESTION, or for any request a Fault with the loop's reason.
struct LoopAnswer {
  std::variant<std::monostate, Update, Evaluation, Fault, SkipAnswer, AcceptedDecision, SharedBytes>
      content{};                       // monostate: cancelled
  std::optional<std::string> state{};  // the client's new state; not set: unchanged
  bool has_change = false;             // an Update's parameters are not all zero
  bool has_samples = false;            // the loop has counted an Update's samples itself
};

// Returns `text` with a prefix such as "client 3, round 7: ".
std::string with_client_and_round(ClientId client, Round round, const std::string& text);

// The client, server or simulation behind a handle of gossamer.h. The handle checks the order of calls, so
// each answer belongs to an open request and fits its task.
class LoopRole {
 public:
  using Clock = std::chrono::steady_clock;
  virtual ~LoopRole() = default;

  // Returns the next request. It is not called again after GOSSAMER_FINISHED or an exception.
  virtual LoopRequest next(Clock::time_point deadline) = 0;
  virtual void declare(LoopTensors tensors, std::int64_t examples) = 0;
  virtual void answer(const LoopRequest& request, LoopAnswer answer) = 0;
  virtual bool called_off(const LoopRequest& request) = 0;
  virtual void stop() = 0;

  // Returns whether next() may be called while requests are open.
  virtual bool allows_several_requests() const = 0;
  // Implements gossamer_batch(). Called only if allows_several_requests(), and before declare().
  virtual void batch(Batching) {}
  // Returns a client's last state. Called only if allows_several_requests(), and after GOSSAMER_FINISHED.
  virtual std::string state_of_client(ClientId) const { return {}; }
  // Implements gossamer_strategy(). Called before declare().
  virtual void use_strategy(std::uint32_t /*parts*/, LoopTensors /*extras*/) {
    throw wrong_call_error("only a server or a simulation has a strategy");
  }
  virtual std::optional<std::vector<std::string>> permitted_questions() const { return std::nullopt; }
  // Implements gossamer_questions(). Called before the first next(), and only if !allows_several_requests().
  virtual void use_questions() = 0;
  virtual std::optional<int> descriptor() const = 0;
  // These two are valid from GOSSAMER_DECLARE on, but a server's tensors only after declare().
  virtual const Options& options() const = 0;
  virtual RunTensors tensors() const = 0;
};

// These make the three roles. They throw ConfigError and FileError for errors that are known before the run.
std::unique_ptr<LoopRole> make_client_role(const Options& given, bool evaluates);
std::unique_ptr<LoopRole> make_server_role(Options given, bool evaluates);
std::unique_ptr<LoopRole> make_simulation_role(Options given, bool evaluates,
                                               std::vector<std::int64_t> examples);

}  // namespace gossamer
