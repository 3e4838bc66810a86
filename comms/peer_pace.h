#pragma once

#include <cstdint>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// Applies sync.mode to peers. The recorder (the process that keeps metrics and checkpoints) paces them with
// grants, each of which allows training up to some round. A `version` is the last round that it has closed.
class PeerPace {
 public:
  explicit PeerPace(const Options& options);

  // Returns true under bsp and ssp, where a round of the run ends when every peer has completed it. Under
  // async, N peers end a round with any N reports.
  bool has_common_rounds() const noexcept { return has_common_rounds_; }
  // Returns true if all peers join one exchange per round, and false if each gossips as soon as it has
  // trained.
  bool exchanges_together() const noexcept { return exchanges_together_; }
  // Returns false if the first grant allows all rounds. Private runs always obey grants, because the ledger
  // counts their releases by them.
  bool obeys_grants() const noexcept { return has_common_rounds_ || is_private_; }
  // Returns how many rounds training may run ahead of the all-reduces.
  Round max_rounds_ahead() const noexcept { return exchanges_together_ ? staleness_ : 0; }
  // Returns the number of backup workers: the peers for which a round does not wait.
  std::int64_t backups() const noexcept { return backups_; }

  // Returns the last round that a peer may begin once `version` is closed.
  Round last_round_granted_after(Round version) const noexcept;
  // Under bsp and ssp: how far that lies beyond `version`, unless the run ends before.
  Round rounds_granted_ahead(Round version) const noexcept;
  Round last_grant() const noexcept { return last_round_granted_after(rounds_ - 1); }
  // Returns how many rounds each peer counts as completed if the run begins or resumes at `version`.
  Round completed_rounds_at(Round version) const noexcept;

 private:
  bool has_common_rounds_, exchanges_together_, is_private_, scales_updates_;
  Round rounds_, staleness_;
  std::int64_t backups_;
};

}  // namespace gossamer
