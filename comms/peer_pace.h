#pragma once

#include <cstdint>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// What sync.mode means among peers: how far the recorder's grants let them go. A `version` is the last round
// of the run that the recorder has closed.
class PeerPace {
 public:
  explicit PeerPace(const Options& options);

  // A round of the run is that round of each peer; otherwise as many rounds of any peers as there are peers.
  bool counts_rounds() const noexcept { return counts_rounds_; }
  // All peers take part in one exchange per round; otherwise each gossips when it has trained.
  bool exchanges_together() const noexcept { return exchanges_together_; }
  // Otherwise the first grant is for all rounds. A private run counts its releases by grants.
  bool obeys_grants() const noexcept { return counts_rounds_ || is_private_; }
  // The rounds by which training may be ahead of the all-reduces.
  Round lag() const noexcept { return exchanges_together_ ? staleness_ : 0; }
  // The peers per round that are not waited for.
  std::int64_t backups() const noexcept { return backups_; }

  // The last round that a peer may begin.
  Round grant_after(Round version) const noexcept;
  Round last_grant() const noexcept { return grant_after(rounds_ - 1); }
  // The rounds that a peer is taken to have completed if the run begins or resumes there.
  Round clock_at(Round version) const noexcept;

 private:
  bool counts_rounds_, exchanges_together_, is_private_;
  Round rounds_, staleness_;
  std::int64_t backups_;
};

}  // namespace gossamer
