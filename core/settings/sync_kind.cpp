#include "core/settings/sync_kind.h"

#include "core/settings/added_methods.h"

namespace gossamer {

SyncKind kind_of_sync(const std::string& mode) {
  if (mode == "bsp") return SyncKind::lockstep;
  if (mode == "ssp") return SyncKind::bounded;
  if (mode == "async") return SyncKind::single_updates;
  const AddedMethod* const added = find_added("sync.mode", mode);
  return added == nullptr ? SyncKind::buffered : added->kind();
}

bool ends_rounds_early(const Options& options) {
  const AddedMethod* const added = find_added("sync.mode", options.text("sync.mode"));
  return added == nullptr ? options.integer("sync.backup_workers") > 0 : added->ends_rounds_early(options);
}

}  // namespace gossamer
