#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "core/files.h"
#include "core/options.h"
#include "engine/site/spending.h"

namespace gossamer {

// The ledgers of all private runs of one site, which its own privacy.target_epsilon bounds together
// (docs/stored_data.md). The site is known by its client.id and the path of its data or script;
// without an id, the ledgers of all ids count.
class SiteBudget {
 public:
  // `given` are the site's own settings, and outlive this object. Reads and writes nothing.
  SiteBudget(const Options& given, const std::string& path);

  // Takes up the ledgers that releases up to 0.5.0 have left, if the budget is new. Then locks it,
  // and sets the run's site.ledger_dir. `state_dir` is the run's, or empty if that is not known yet.
  void open(Options& run, const std::string& run_id, const std::filesystem::path& state_dir);
  // Sets the run's site.updates_left. Throws ConfigError if the rest of the run does not fit.
  void check(Options& run, const std::string& run_id) const;

 private:
  PrivacySpending spending(const Options& run, const std::string& own_folder, bool& has_others) const;

  const Options& given_;
  std::filesystem::path folder_;  // in client.state_dir, or else in the state home; empty without either
  std::shared_ptr<const Descriptor> lock_;
};

// Moves the run's ledger from client.state_dir, where releases up to 0.5.0 kept it, to site.ledger_dir.
void move_old_ledger(const Options& run, const std::filesystem::path& state_dir);

}  // namespace gossamer
