#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "server/phases/round_phase.h"
#include "server/server.h"

namespace gossamer {

// How the updates of a round in lockstep get into the Server: one by one, or as a secure sum. A round calls
// open(), requests(), add() per update and close(), unless it is given up before. No I/O, no clock.
class RoundSum {
 public:
  // Hears what becomes of the updates: in add(), in close(), or in a phase of the sum.
  class Listener {
   public:
    virtual ~Listener() = default;
    // Why an update must stay out of the sum, if it must.
    virtual std::optional<std::string> objection_to(const CompressedUpdate& update) const = 0;
    virtual void note_refused(const UpdateInfo& info, const std::string& reason) = 0;
    virtual void note_added(const CompressedUpdate& update) = 0;
    // All updates at once. `weight` is that of their mean; `denominator` as in RoundEnd.
    virtual void note_sum(const AnswerSum& sum, double weight, std::optional<double> denominator) = 0;
  };

  virtual ~RoundSum() = default;

  // The run's phases with those that this sum needs. They refer to this object.
  virtual RoundPhases around(RoundPhases phases) { return phases; }
  virtual void use_key(const NoiseKey&) {}

  // Before the prepare phases. `fewest`: updates that make a model. `view` and `listener` outlast the round.
  virtual void open(RoundView& view, std::int64_t fewest, Listener& listener) = 0;
  // After them: what the cohort is sent. Clears `holders`, the clients that have the last round's model, if
  // no difference to that model fits.
  virtual ModelStream::Broadcast requests(const WorkTerms& terms, std::set<ClientId>& holders) = 0;
  // At most once per client of the cohort. Returns whether the update shows that its client has the model.
  virtual bool add(CompressedUpdate update) = 0;
  // No further update comes. The sum is complete after the phases of Moment::unmask.
  virtual void close() {}

  // The state that belongs to the model of `version`.
  virtual void save(CheckpointWriter&, Round /*version*/) const {}
  // Throws FileError.
  virtual void restore(const CheckpointReader&) {}
};

// Adds in client order, and refuses outliers (server.outlier_factor).
std::unique_ptr<RoundSum> make_plain_sum(const Options& options, bool has_backups);

}  // namespace gossamer
