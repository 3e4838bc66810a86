#pragma once

#include <string>

#include "core/options.h"

namespace gossamer {

// The traits of a sync mode's policy (server/sync/sync_policy.h), for code that has no policy.
enum class SyncKind {
  lockstep,        // as bsp
  bounded,         // as ssp: all clients work all the time
  single_updates,  // as async
  buffered,
};

SyncKind kind_of_sync(const std::string& mode);
inline SyncKind kind_of_sync(const Options& options) { return kind_of_sync(options.text("sync.mode")); }

inline bool in_lockstep(const Options& options) { return kind_of_sync(options) == SyncKind::lockstep; }
inline bool has_unbounded_staleness(const Options& options) {
  return !in_lockstep(options) && kind_of_sync(options) != SyncKind::bounded;
}
// Returns whether a synchronous round may end, without a deadline, while some of its clients still work.
bool ends_rounds_early(const Options& options);

}  // namespace gossamer
