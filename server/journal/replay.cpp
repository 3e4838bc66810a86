#include "server/journal/replay.h"

#include <iterator>
#include <set>

#include "comms/codec.h"
#include "compression/model_codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "server/sums/second_server_turn.h"

namespace gossamer {
namespace {

std::uint64_t wire_bytes(const SendModel& send) {
  FrameHeader header;
  set_terms(header, send.terms);
  return send.clients.size() *
         (Frame{header, {}}.wire_bytes() + send.model.payload.size() - send.repeated_bytes);
}

[[noreturn]] void refuse_journal(const RunKeeper& keeper, const std::string& reason) {
  throw FileError("cannot go on with the run: " + keeper.folder().journal().string() + " " + reason +
                  "; delete it to go on from the last checkpoint");
}

// Returns whether the replay gave the journaled model. Another CPU or program version may round differently.
bool is_same_model(const Journal::Entry& entry, const Journal& journal, const Coordinator& coordinator,
                   const RunKeeper& keeper) {
  if (entry.model_mark == 0 || entry.model_mark == mark_of(coordinator.model()->values)) return true;
  const std::string reason =
      "gives another model in round " + std::to_string(coordinator.version()) + " than it did before";
  // A private run must not release two sums with the same noise.
  if (journal.ledger_origin()) refuse_journal(keeper, reason);
  log_warning(keeper.folder().journal().string() + " " + reason + "; the run goes on with the new one");
  return false;
}

// Returns whether the event starts the run: a Begin, or the last client's Joined. Updates `lobby`.
bool begins_run(const Event& event, const Coordinator& coordinator, std::set<ClientId>& lobby) {
  if (const auto* joined = std::get_if<Joined>(&event)) lobby.insert(joined->client);
  if (const auto* left = std::get_if<Left>(&event)) lobby.erase(left->client);
  return std::holds_alternative<Begin>(event) || std::ssize(lobby) == coordinator.population();
}

}  // namespace

Replayed replay(Journal& journal, Coordinator& coordinator, RunKeeper& keeper) {
  Replayed result;
  std::optional<Round> open;  // a round whose record comes next
  std::set<ClientId> lobby;
  bool same_models = true;
  std::optional<SendModel> unanswered;  // a question that the second server has not answered
  while (const auto entry = journal.next()) {
    result.now = entry->now;
    if (entry->metrics) {
      if (std::exchange(open, std::nullopt) != entry->metrics->round)
        refuse_journal(keeper, "does not fit its checkpoint");
      same_models = same_models && is_same_model(*entry, journal, coordinator, keeper);
      keeper.commit_again(*entry->metrics, coordinator);
      journal.passed(entry->metrics->round, coordinator.roll_call(), entry->now);
      result.left.clear();
    }
    if (client_of(entry->event) == kSecondServer) {
      unanswered.reset();
    } else if (entry->wire_bytes > 0) {
      keeper.count_up(entry->wire_bytes);
    }
    if (const auto* left = std::get_if<Left>(&entry->event))
      keeper.note({coordinator.children().name_of(left->client), coordinator.progress().round, left->reason});
    if (std::holds_alternative<Deadline>(entry->event)) result.deadline.reset();
    result.begun = result.begun || begins_run(entry->event, coordinator, lobby);
    for (Action& action : coordinator.handle(entry->event, entry->now)) {
      const auto* send = std::get_if<SendModel>(&action);
      if (send != nullptr && is_for_second_server(*send)) {
        unanswered = *send;
      } else if (send != nullptr) {
        keeper.count_down(wire_bytes(*send));
        if (send->deadline) result.deadline = {send->round, *send->deadline};
      } else if (const auto* refusal = std::get_if<Refuse>(&action)) {
        keeper.note({coordinator.children().name_of(refusal->client), refusal->round, refusal->reason});
      } else if (const auto* scaled = std::get_if<Scaled>(&action)) {
        keeper.note(*scaled);
      } else if (auto* commit = std::get_if<Commit>(&action)) {
        open = commit->metrics.round;
        result.deadline.reset();
        result.left.emplace_back(std::move(*commit));
      } else if (std::holds_alternative<Finish>(action)) {
        result.left.push_back(std::move(action));
      }
    }
  }
  const Round next = coordinator.version() + 1;
  if (const auto origin = journal.ledger_origin()) {
    const Round paid = keeper.continue_ledger(*origin);
    if (paid > next) refuse_journal(keeper, "ends before the privacy ledger");
    // Charge a round that the ledger lacks. After run.rounds was raised, the replay begins one more round,
    // which ends at once if its cohort is empty.
    if (open && paid < *open && !keeper.open_round(*open))
      refuse_journal(keeper, "goes beyond privacy.target_epsilon");
  }
  if (result.left.empty() && !keeper.open_round(next))
    result.left.emplace_back(Finish{true, RunKeeper::kOutOfBudget});
  if (result.left.empty() && unanswered) result.left.emplace_back(std::move(*unanswered));
  return result;
}

}  // namespace gossamer
