#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>

#include "client/sums/sum_folder.h"
#include "core/cohort/turn_list.h"
#include "core/result.h"

namespace gossamer {

// Enforces that a server asks this process's clients only in their turns. In a private run a turn also gives
// at most one update, and the turns end with run.rounds. Other runs may repeat a round. Throws like
// SumFolder. Not thread-safe.
class TurnGuard {
 public:
  explicit TurnGuard(const Options& options);

  // Stores used turns in this folder, unless the path is empty. Call it before the first request.
  void store_in(std::filesystem::path state_dir) { state_dir_ = std::move(state_dir); }

  // Returns why the client must not train in this round. A used turn gives skipped(), since an honest server
  // asks again after a crash.
  std::optional<Fault> turn_violation(ClientId client, Round round);
  // Marks the turn as used. Call it before the update is sent.
  void mark_turn_used(ClientId client, Round round);

 private:
  struct Record {
    Round last_turn = 0;
    std::optional<SumFolder> folder;
  };
  Record& record_of(ClientId client);

  TurnList list_;
  bool is_private_;
  Round rounds_;
  std::uint64_t run_;
  std::filesystem::path state_dir_;
  std::map<ClientId, Record> records_;
};

}  // namespace gossamer
