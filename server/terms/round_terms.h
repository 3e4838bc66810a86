#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/metrics/metrics.h"
#include "core/options.h"
#include "core/update.h"
#include "core/work_terms.h"
#include "server/actions.h"
#include "server/server.h"

namespace gossamer {

// A finished lockstep round, whose outcome RoundTerms::close() may change.
struct RoundEnd {
  std::shared_ptr<const Parameters> sent;  // the model that the round began with
  Seconds since, now;
  std::int64_t updates;  // the number of updates that count

  // If true, the updates are ignored: the next model is `goes_back_to`, or unchanged if that is null.
  bool discards_updates = false;
  std::shared_ptr<const Parameters> goes_back_to{};
  bool last = false;   // the run ends with this round
  std::string note{};  // a remark for the log; mostly empty
  // Divides the weighted sum of the updates in place of the sum of their weights.
  std::optional<double> denominator{};
};

// Something that a server chooses anew for each round in lockstep, such as the number of local steps. No I/O,
// no clock.
class RoundTerms {
 public:
  virtual ~RoundTerms() = default;

  // Returns why the run ends instead of starting another round, if it does.
  virtual std::optional<std::string> ends_run() const { return std::nullopt; }
  // Writes the choice for the new round into the clients' terms and the round's metrics.
  virtual void propose(WorkTerms&, RoundMetrics&) const {}
  // Adds to the round's SendModels any data that their clients lack, and may split them.
  virtual void address(Actions&) const {}
  // Notes that the client has answered the round's model, and so has the data that address() added.
  virtual void note_answer(ClientId) {}
  // Notes that the client may have lost the data that address() added.
  virtual void forget(ClientId) {}
  // Returns why an update violates the terms, if it does.
  virtual std::optional<std::string> refuse(const CompressedUpdate&) const { return std::nullopt; }
  // Called for each update that counts.
  virtual void observe(const CompressedUpdate&) {}
  virtual void close(RoundEnd&) {}
  // Called after the round's updates have changed the model.
  virtual void revise_model(RoundMetrics&) {}

  virtual void save(CheckpointWriter&) const {}
  // Runs before Server::restore(), so only `model`'s layout is valid. Throws FileError on an invalid state.
  virtual void restore(const CheckpointReader&, const Parameters& /*model*/) {}
};

// Creates the RoundTerms that this configuration needs. `server` must outlive them.
std::vector<std::unique_ptr<RoundTerms>> make_round_terms(const Options& options, const Server& server);
// Like make_round_terms(), plus those that change `server`, such as the pruner. Throws ConfigError if it
// cannot prune.
std::vector<std::unique_ptr<RoundTerms>> make_round_terms_with_pruning(const Options& options,
                                                                       Server& server);

std::unique_ptr<RoundTerms> make_clip_norm_terms(const Server& server);
std::unique_ptr<RoundTerms> make_companion_terms(const Options& options, Server& server);
std::unique_ptr<RoundTerms> make_effective_steps_terms();
std::unique_ptr<RoundTerms> make_equal_steps_terms(const Options& options);
std::unique_ptr<RoundTerms> make_local_steps_terms(const Options& options);
std::unique_ptr<RoundTerms> make_method_terms(const Options& options);
std::unique_ptr<RoundTerms> make_pruning_terms(const Options& options, Server& server);

}  // namespace gossamer
