#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/metrics.h"
#include "core/options.h"
#include "core/update.h"
#include "core/work_terms.h"
#include "server/actions.h"
#include "server/server.h"

namespace gossamer {

// A round in lockstep that is over, and what becomes of it.
struct RoundEnd {
  std::shared_ptr<const Parameters> sent;  // the model that it began with
  Seconds since, now;
  std::int64_t updates;  // that count

  // In place of what the updates say: this model, or, if that is null, the one before.
  bool discards_updates = false;
  std::shared_ptr<const Parameters> goes_back_to{};
  bool last = false;   // of the run
  std::string note{};  // for people; mostly empty
  // Divides the weighted sum of the updates in place of the sum of their weights.
  std::optional<double> denominator{};
};

// Something that a server chooses anew for each round in lockstep, such as the number of local steps. No I/O,
// no clock.
class RoundTerms {
 public:
  virtual ~RoundTerms() = default;

  // Why the run ends in place of another round, if it does.
  virtual std::optional<std::string> ends_run() const { return std::nullopt; }
  // The choice for the round that begins, as clients are told and as the metrics show it.
  virtual void propose(WorkTerms&, RoundMetrics&) const {}
  // Adds to the round's SendModels what their clients lack, and may divide them.
  virtual void address(Actions&) const {}
  // The client has answered the round's model, so it has what came with that.
  virtual void note_answer(ClientId) {}
  // The client may have lost it.
  virtual void forget(ClientId) {}
  // Why an update does not keep to the terms, if it does not.
  virtual std::optional<std::string> refuse(const CompressedUpdate&) const { return std::nullopt; }
  // An update counts.
  virtual void observe(const CompressedUpdate&) {}
  virtual void close(RoundEnd&) {}
  // After the round's updates have changed the model.
  virtual void revise_model(RoundMetrics&) {}

  virtual void save(CheckpointWriter&) const {}
  // Before Server::restore(), so `model` only has the right layout. Throws FileError on what does not fit.
  virtual void restore(const CheckpointReader&, const Parameters& /*model*/) {}
};

// Those that this configuration has. `server` outlives them.
std::vector<std::unique_ptr<RoundTerms>> make_round_terms(const Options& options, const Server& server);
// The same and the pruner, which changes `server`. Throws ConfigError if there is nothing to prune.
std::vector<std::unique_ptr<RoundTerms>> make_round_terms_with_pruning(const Options& options,
                                                                       Server& server);

std::unique_ptr<RoundTerms> make_clip_norm_terms(const Server& server);
std::unique_ptr<RoundTerms> make_effective_steps_terms();
std::unique_ptr<RoundTerms> make_local_steps_terms(const Options& options);
std::unique_ptr<RoundTerms> make_method_terms(const Options& options);
std::unique_ptr<RoundTerms> make_pruning_terms(const Options& options, Server& server);

}  // namespace gossamer
