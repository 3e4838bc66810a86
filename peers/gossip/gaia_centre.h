#pragma once

#include <memory>
#include <set>
#include <span>
#include <variant>
#include <vector>

#include "comms/peer_codec.h"
#include "core/layout.h"
#include "core/options.h"
#include "peers/peer_model.h"

namespace gossamer {

// Returns whether the run's peers are Gaia's centres.
bool peers_are_centres(const Options& options);

// One centre of Gaia (Hsieh, Harlap, Vijaykumar, Konomis, Ganger, Gibbons, Mutlu: Gaia: geo-distributed
// machine learning approaching LAN speeds, NSDI 2017). Each of p centres adds 1 / p of its update to its own
// model at once, and to the others' models when it has become significant. One message per round carries
// these values and the centre's clock. Batch-norm statistics stay local: stale differences could make a
// variance negative. Not thread-safe.
class GaiaCentre {
 public:
  GaiaCentre(const Options& options, const ParameterLayout& layout, ClientId self);

  // Sets all clocks to `round`. `residual` is a checkpoint's, or empty; another length is `malformed`.
  Result<std::monostate> begin(Round round, std::span<const float> residual);
  // Returns the accumulated changes that the other centres have not been sent.
  std::span<const float> residual() const noexcept { return residual_; }
  Round max_rounds_of_lead() const noexcept { return max_lead_; }

  // Ends a round: applies its update to the model, and returns the message for all other centres.
  Compressed apply_and_publish_update(FloatBuffer update, PeerModel& model);
  // Applies another centre's message, in any order of rounds. Invalid values leave the model unchanged, but
  // still advance the sender's clock, so that nobody waits for them.
  Result<std::monostate> apply_share(const PeerShare& share, PeerModel& model);
  // Returns whether this centre leads no other centre, lost ones aside, by more than max_rounds_of_lead()
  // rounds.
  bool may_begin_round(const std::set<ClientId>& lost) const;

 private:
  struct MirrorClock {
    Round complete = 0;     // the messages of all rounds up to this one have arrived
    std::set<Round> later;  // rounds whose messages have overtaken an earlier one
  };

  Round own_clock() const { return clocks_[static_cast<std::size_t>(self_)].complete; }

  ClientId self_;
  double significance_;
  Round max_lead_;
  std::unique_ptr<Compressor> codec_;
  FloatBuffer residual_;             // unsent changes of the trained floats
  std::vector<MirrorClock> clocks_;  // by centre
};

}  // namespace gossamer
