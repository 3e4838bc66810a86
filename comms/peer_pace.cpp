#include "comms/peer_pace.h"

#include <algorithm>

#include "comms/peer_codec.h"
#include "core/cohort/client_sizes.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {

PeerPace::PeerPace(const Options& options)
    : has_common_rounds_(kind_of_sync(options) != SyncKind::single_updates),
      exchanges_together_(in_lockstep(options) || !is_gossip_run(options)),
      is_private_(is_private_run(options)),
      scales_updates_(scales_gossip_updates(options)),
      rounds_(options.integer("run.rounds")),
      staleness_(kind_of_sync(options) == SyncKind::bounded
                     ? std::min(options.integer("sync.staleness"), rounds_)
                     : 0),
      backups_(options.integer("sync.backup_workers")) {}

// In a private asynchronous run, a peer may get a quarter more rounds than the mean, plus two for the
// recorder's delay. A larger lead would need more noise; a smaller one would let slow peers set the pace.
Round PeerPace::rounds_granted_ahead(Round version) const noexcept {
  // Grant one round at a time with backup workers, or a peer that also evaluates would always be late.
  // The second grant has to wait for the sizes in the first reports.
  const bool waits = backups_ > 0 || (scales_updates_ && version == 0);
  return staleness_ + (exchanges_together_ && !waits ? kRoundsAhead : 1);
}

Round PeerPace::last_round_granted_after(Round version) const noexcept {
  if (has_common_rounds_) return std::min(version + rounds_granted_ahead(version), rounds_);
  return is_private_ ? version + 2 + (version + 5) / 4 : version + 1;
}

// Private asynchronous peers resume near their last grant, since each grant of a resumed run costs budget.
Round PeerPace::completed_rounds_at(Round version) const noexcept {
  return !has_common_rounds_ && is_private_ ? version + version / 4 : version;
}

}  // namespace gossamer
