#include "client/session/turn_guard.h"

#include <string>
#include <utility>

#include "core/logging.h"
#include "core/notes/skip.h"
#include "core/settings/agreed_digest.h"

namespace gossamer {

TurnGuard::TurnGuard(const Options& options)
    : list_(TurnList::Terms::of(options)),
      is_private_(privacy_plan(options).is_private()),
      rounds_(options.integer("run.rounds")),
      run_(agreed_digest(options)) {}

std::optional<Fault> TurnGuard::turn_violation(ClientId client, Round round) {
  const std::string asked = "cohort.sampler = turns: client " + std::to_string(client) +
                            " is asked to train in round " + std::to_string(round);
  const auto refusal = [&](const std::string& why) { return Fault{FaultKind::failed, asked + why}; };
  if (!list_.has_turn(client, round)) return refusal(", which is not its turn");
  if (!is_private_) return std::nullopt;
  if (round > rounds_)
    return refusal(", and has agreed to run.rounds = " + std::to_string(rounds_) +
                   "; start it again to accept more");
  const Round last = record_of(client).last_turn;
  if (round > last) return std::nullopt;
  const std::string used = ", and has used its turns up to round " + std::to_string(last);
  // A run that restarts from the beginning would get no update at all, so it is refused.
  if (round < last && round == list_.first_turn(client))
    return refusal(used + "; to repeat the run, start it with a new client.state_dir, and add both epsilons");
  log_warning(asked + used + "; its place stays empty");
  return skipped();
}

void TurnGuard::mark_turn_used(ClientId client, Round round) {
  if (!is_private_) return;
  Record& record = record_of(client);
  record.last_turn = round;
  if (record.folder) record.folder->record_turn(round);
}

TurnGuard::Record& TurnGuard::record_of(ClientId client) {
  Record& record = records_[client];
  if (!state_dir_.empty() && !record.folder) {
    SumFolder folder(state_dir_, client, run_, "turns");
    record = {folder.last_turn(), std::move(folder)};
  }
  return record;
}

}  // namespace gossamer
