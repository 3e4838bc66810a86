#pragma once

#include <filesystem>
#include <optional>
#include <span>
#include <string>

#include "core/files.h"
#include "core/types.h"
#include "privacy/privacy_ledger.h"

namespace gossamer {

// How this run's releases are counted. Requires a configuration whose topology is settled.
CountingPlan counting_plan(const Options& options);

// Up to where a ledger has to go to belong to a checkpoint.
struct LedgerMark {
  Round version = 0;        // of the checkpoint; 0: there is none
  std::uint64_t bytes = 0;  // of the ledger, when the checkpoint was written; 0: not known
  std::optional<std::uint64_t> continued_from{};  // Journal::ledger_origin()
};

// What a private run has spent, and the file in its folder that says so before anything is released: it is to
// be on disk, by sync(), before a release leaves this process. Not thread-safe.
class RunPrivacy {
 public:
  // A new run. Throws RunError where the file cannot be written.
  RunPrivacy(const Options& options, const std::filesystem::path& file);
  // Goes on with what the file says. Throws FileError where there is no such ledger, or where it ends before
  // the checkpoint that the run goes on from.
  static RunPrivacy resume(const Options& options, const std::filesystem::path& file, const LedgerMark& mark);

  // The model is about to be sent to these clients, whose answers are noisy releases. False, and nothing has
  // happened, where that would pass privacy.target_epsilon. Throws RunError where it cannot be stored.
  bool spend(Round round, std::span<const ClientId> clients);
  // The same before a round, for everybody.
  bool open_round(Round round);
  bool allows_round() const { return ledger_.allows_round(); }
  std::uint64_t rounds_left() const { return ledger_.rounds_left(); }
  Round paid_round() const noexcept { return ledger_.paid_round(); }

  void sync() { file_.sync(); }
  // Of the file.
  std::uint64_t bytes() const noexcept { return bytes_; }

  Counting counting() const noexcept { return ledger_.counting(); }
  // Infinite without noise.
  double epsilon() { return ledger_.epsilon(); }
  // Requires privacy.placement = distributed.
  double epsilon_outsiders(const Options& options, bool any_given_up) const;

 private:
  RunPrivacy(PrivacyLedger ledger, AppendFile file, std::uint64_t bytes)
      : ledger_(std::move(ledger)), file_(std::move(file)), bytes_(bytes) {}
  void append(const std::string& line);

  PrivacyLedger ledger_;
  AppendFile file_;
  std::uint64_t bytes_ = 0;
};

}  // namespace gossamer
