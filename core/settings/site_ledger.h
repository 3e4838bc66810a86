#pragma once

#include <string>

#include "core/options.h"

// What a real site's budget (engine/site/budget.h) tells the parts that count its releases.
namespace gossamer {

inline constexpr const char* kLedgerDirKey = "site.ledger_dir";
inline constexpr const char* kUpdatesLeftKey = "site.updates_left";

// Returns the folder for this run's ledger; empty if none is kept.
inline std::string ledger_dir_of(const Options& options) {
  const bool is_set = options.schema().find(kLedgerDirKey) != nullptr && !options.text(kLedgerDirKey).empty();
  return options.text(is_set ? kLedgerDirKey : "client.state_dir");
}

}  // namespace gossamer
