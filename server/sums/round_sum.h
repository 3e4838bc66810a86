#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "server/phases/round_phase.h"
#include "server/server.h"

namespace gossamer {

// Aggregates the updates of a synchronous round into the Server, in the clear or by secure aggregation.
// Unless it is abandoned, a round calls open(), requests(), add() per update, and close(). It has no I/O and
// no clock.
class RoundSum {
 public:
  // Is told whether each update was added or refused, during add(), close() or one of the sum's phases.
  class Listener {
   public:
    virtual ~Listener() = default;
    // Returns the reason to refuse the update, or nothing if it may be added.
    virtual std::optional<std::string> objection_to(const CompressedUpdate& update) const = 0;
    virtual void note_refused(const UpdateInfo& info, const std::string& reason) = 0;
    virtual void note_shortened(const UpdateInfo&, const std::string& /*reason*/) {}
    virtual void note_added(const CompressedUpdate& update) = 0;
    // Reports all updates at once, as secure aggregation reveals them. `weight` is that of their mean, and
    // `denominator` is as in RoundEnd.
    virtual void note_sum(const AnswerSum& sum, double weight, std::optional<double> denominator) = 0;
  };

  virtual ~RoundSum() = default;

  // Returns `phases` together with those that this sum needs, which refer to this object.
  virtual RoundPhases around(RoundPhases phases) { return phases; }
  virtual void use_key(const NoiseKey&) {}

  // Begins a round, before its prepare phases. A new model needs at least `fewest` updates. `view` and
  // `listener` must outlive the round.
  virtual void open(RoundView& view, std::int64_t fewest, Listener& listener) = 0;
  // Returns the requests for the cohort, after the prepare phases. `holders` are the clients that have the
  // previous model; it is cleared if a difference to that model cannot be sent.
  virtual ModelStream::Broadcast requests(const WorkTerms& terms, std::set<ClientId>& holders) = 0;
  // Adds an update, at most one per client. Returns whether it shows that its client has the model.
  virtual bool add(CompressedUpdate update) = 0;
  // Ends the round's updates. The sum is complete after the phases of Moment::unmask.
  virtual void close() {}

  // Saves the state that belongs to the model of `version`.
  virtual void save(CheckpointWriter&, Round /*version*/) const {}
  // Loads the state from save(). Throws FileError.
  virtual void restore(const CheckpointReader&) {}
};

// Creates a sum that adds updates in client order, and shortens outliers (server.outlier_factor).
std::unique_ptr<RoundSum> make_plain_sum(const Options& options, bool has_backups);

}  // namespace gossamer
