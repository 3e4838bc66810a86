#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "core/checkpoint.h"
#include "core/error.h"
#include "core/layout.h"
#include "core/metrics/metrics.h"
#include "core/update.h"

namespace gossamer {

// A strategy has failed inside a round. The server's model is still that of the round before.
class StrategyError : public RunError {
 public:
  using RunError::RunError;
};

// The user's own decisions at a server in lockstep (docs/strategies.md). They must depend only on their
// arguments and the saved state, so that a journal replays. All functions throw StrategyError.
class Strategy {
 public:
  struct Parts {
    bool plans = false, aggregates = false, updates = false, plans_evaluations = false;
  };
  // The clients that train, with their settings. Equal settings may share their memory.
  using Plan = std::map<ClientId, SharedBytes>;
  struct Reply {
    CompressedUpdate update;
    double weight = 0;
  };
  using ReadReply = std::function<FloatBuffer(const CompressedUpdate&)>;
  struct Totals {
    std::int64_t updates = 0;
    double weight = 0;
  };

  virtual ~Strategy() = default;
  virtual Parts parts() const noexcept = 0;

  // Chooses the clients that train in the round from `clients`, which are ascending, with their settings.
  virtual Plan plan(Round round, std::span<const ClientId> clients) = 0;
  // Chooses the clients that evaluate the round's model, like plan().
  virtual Plan plan_evaluation(Round /*round*/, std::span<const ClientId> /*clients*/) { return {}; }
  // Returns the round's update, in place of the aggregator's.
  virtual FloatBuffer aggregate(Round round, const Parameters& model, std::span<const Reply> replies,
                                const ReadReply& read) = 0;
  // Replaces the server optimizer: overwrites the parameters in `update` with those of the next model.
  // `totals` is not set in a private run.
  virtual void update(Round round, const Parameters& model, std::span<float> update,
                      std::optional<Totals> totals) = 0;
  // Called before a round is recorded. Fixes the state that save() writes until the next call.
  virtual void after_round(const RoundMetrics& metrics, const Parameters& model) = 0;
  virtual bool has_ended_run() const noexcept = 0;

  virtual void save(CheckpointWriter& writer) const = 0;
  virtual void restore(const CheckpointReader& reader) = 0;
};

}  // namespace gossamer
