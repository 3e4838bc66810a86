#include "server/driver/journaled_run.h"

#include <algorithm>
#include <utility>

#include "compression/model_codec.h"
#include "server/journal/replay.h"
#include "server/keeper/time_book.h"

namespace gossamer {

JournaledRun::JournaledRun(Coordinator& coordinator, RunKeeper* keeper, RunClock& clock)
    : coordinator_(coordinator),
      keeper_(keeper),
      clock_(clock),
      times_(keeper != nullptr ? keeper->times() : std::make_shared<TimeBook>()) {
  clock_.restart(keeper != nullptr ? keeper->time_offset() : 0);
}

Actions JournaledRun::take_up(Journal& journal) {
  Replayed before = replay(journal, coordinator_, *keeper_);
  journal_ = &journal;
  begun_ = before.begun;
  clock_.restart(before.now);
  if (before.deadline) clock_.set_deadline(before.deadline->first, before.deadline->second);
  const std::vector<ClientId> present = coordinator_.present();
  if (!begun_) {
    for (const ClientId client : present) tell(Left{client, "the server was started again"});
  } else if (!present.empty()) {
    clock_.pause();
  }
  return std::move(before.left);
}

Actions JournaledRun::tell(Event event) {
  const Seconds at = now();
  if (journal_ != nullptr) {
    renew_noise_key(at);
    journal_->add(event, at);
  }
  const bool is_answer = std::holds_alternative<Arrived>(event);
  Actions actions = coordinator_.handle(std::move(event), at);
  if (is_answer && keeper_ != nullptr) keeper_->show(coordinator_.progress());
  // A run that had ended before it was resumed waits for its clients, but gives them no work.
  const auto is_work = [](const Action& action) { return std::holds_alternative<SendModel>(action); };
  if (keeper_ != nullptr && keeper_->end() != nullptr && std::ranges::any_of(actions, is_work))
    return {Finish{true, keeper_->end()}};
  return actions;
}

// Draws a new noise key per event, so that another sum gets other noise if the journal loses its end.
void JournaledRun::renew_noise_key(Seconds at) {
  if (!journal_->ledger_origin()) return;
  const Keyed keyed{make_noise_key()};
  journal_->add(keyed, at);
  coordinator_.handle(keyed, at);
}

bool JournaledRun::begin_work(const SendModel& send) {
  if (keeper_ != nullptr && !keeper_->spend(send)) return false;
  // Sync first: after a power failure the server could not follow a client that is ahead of the journal.
  if (journal_ != nullptr) journal_->sync();
  if (!std::exchange(begun_, true) && keeper_ != nullptr) keeper_->work_begins();
  if (send.deadline) clock_.set_deadline(send.round, *send.deadline);
  return true;
}

Actions JournaledRun::ask_second_server(const SendModel& question) {
  // Sync first: the second server answers one question per sum, so a replay must ask the same one.
  if (journal_ != nullptr) journal_->sync();
  return tell(keeper_->ask_second_server(question));
}

Actions JournaledRun::record(const Commit& commit) {
  clock_.clear_deadline();
  // Sync the noise key before evaluating: the accuracy is a private release, so a replay must use the same
  // noise.
  if (journal_ != nullptr && journal_->ledger_origin()) journal_->sync();
  const auto accuracy = keeper_->commit(commit, coordinator_);
  // Do not journal the run's last commit, so that a replay repeats it and ends here too.
  if (keeper_->end() != nullptr) return {Finish{true, keeper_->end()}};
  const Seconds at = now();  // the next round begins after the evaluation
  if (journal_ != nullptr) {
    renew_noise_key(at);
    // Journal the model's checksum, except with shards: they would have to send their ranges, which a replay
    // lacks.
    const std::uint64_t mark = journal_->has_whole_updates() ? mark_of(coordinator_.model()->values) : 0;
    journal_->committed(keeper_->last(), coordinator_.roll_call(), at, mark);
  }
  return coordinator_.committed(accuracy, at);
}

void JournaledRun::give_up() {
  if (journal_ != nullptr) journal_->end();
}

void JournaledRun::note(ClientId client, const std::string& reason, Round round) {
  if (keeper_ != nullptr)
    keeper_->note({name_of(client), round > 0 ? round : coordinator_.progress().round, reason});
}

void JournaledRun::count_update(Frame& update) {
  FrameHeader& header = update.header;
  times_->take_notes(header.client, header.notes, header.samples);
  const std::size_t whole = update.wire_bytes();
  for (const NoteKind kind : {TimeNote::kKind, EmulationNote::kKind}) {
    if (!header.notes.find(kind).empty()) header.notes.erase(kind);
  }
  if (keeper_ != nullptr) keeper_->count_control(whole - update.wire_bytes());
  count_bytes_up(update.wire_bytes());
}

void JournaledRun::count_bytes_up(std::uint64_t bytes) {
  if (keeper_ != nullptr) keeper_->count_up(bytes);
}

void JournaledRun::count_bytes_down(std::uint64_t bytes) {
  if (keeper_ != nullptr) keeper_->count_down(bytes);
}

void JournaledRun::count_control(const Traffic& sent, std::uint64_t received_bytes) {
  const std::uint64_t before = std::exchange(sent_control_, sent.control_bytes);
  if (keeper_ != nullptr) keeper_->count_control(sent.control_bytes - before + received_bytes);
}

void JournaledRun::count_control(const Traffic& sent, const Result<Message>& received) {
  const FrameType type = received ? received.value().frame.header.type : FrameType::heartbeat;
  const bool is_control = received && type != FrameType::update && type != FrameType::model;
  count_control(sent, is_control ? received.value().frame.wire_bytes() : std::uint64_t{0});
}

}  // namespace gossamer
