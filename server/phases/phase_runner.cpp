#include "server/phases/phase_runner.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "server/phases/answer_bundle.h"
#include "server/phases/append.h"
#include "server/sums/second_server_turn.h"

namespace gossamer {
namespace {

bool is_join_or_leave(const Event& event) {
  return std::holds_alternative<Joined>(event) || std::holds_alternative<Left>(event);
}

}  // namespace

PhaseRunner::PhaseRunner(RoundPhases phases, const Members& members)
    : phases_(std::move(phases)), briefing_(members.at(0), phases_.empty() ? 0 : members.population()) {}

Actions PhaseRunner::pass(Actions actions, Seconds now) {
  for (const auto& phase : phases_) {
    if (briefing_.has_brief()) break;
    if (auto brief = phase->brief()) briefing_.set(std::move(*brief));
  }
  return briefing_.pass(std::move(actions), now);
}

std::optional<Actions> PhaseRunner::intercept(const Event& event, Seconds now) {
  // Never hold back a noise key: the coordinator needs it for the next event.
  if (std::holds_alternative<Keyed>(event)) return std::nullopt;
  if (poll_.is_open()) {
    Actions again = poll_.ask_again(event, now);
    if (!poll_.hear(event, now)) held_.push_back(event);
    return again;
  }
  if (is_answer(event)) return Actions{};  // drop a late answer
  // Between a Commit and its Committed, a client's Joined and Left events must stay in order.
  const auto is_earlier = [&](const Event& held) {
    return is_join_or_leave(held) && client_of(held) == client_of(event);
  };
  if (is_join_or_leave(event) && std::ranges::any_of(held_, is_earlier)) {
    held_.push_back(event);
    return Actions{};
  }
  if (std::holds_alternative<Committed>(event)) briefing_.requeue_events(take_held_events());
  return std::nullopt;
}

void PhaseRunner::open_round(RoundView view) {
  view_.emplace(std::move(view));
  for (const auto& phase : phases_) phase->open_round();
}

void PhaseRunner::observe(const CompressedUpdate& update) {
  for (const auto& phase : phases_) phase->observe(update);
}

void PhaseRunner::observe_sum(const AnswerSum& sum) {
  for (const auto& phase : phases_) phase->observe_sum(sum);
}

void PhaseRunner::begin(Moment moment) {
  moment_ = moment;
  current_ = 0;
  polls_ = 0;
}

std::optional<Verdict> PhaseRunner::advance(const Members& members, Seconds now, Actions& actions) {
  while (current_ < phases_.size()) {
    Verdict verdict = Verdict::next;
    if (poll_.is_over()) {
      verdict = close_poll(members.children(), actions);
    } else if (phases_[current_]->moment() == moment_) {
      Poll poll = phases_[current_]->ask(*view_);
      append(actions, std::exchange(view_->actions, {}));
      if (!poll.questions.empty()) {
        open_poll(std::move(poll), members, now, actions);
        if (!poll_.is_over()) return std::nullopt;
        continue;  // nobody is there to answer
      }
    }
    if (verdict == Verdict::again) continue;
    if (verdict == Verdict::fail || (verdict == Verdict::give_up && moment_ != Moment::review))
      return verdict;
    ++current_;
    polls_ = 0;
  }
  if (moment_ == Moment::prepare && !view_->cohort.empty()) briefing_.requeue_events(take_held_events());
  return Verdict::next;
}

void PhaseRunner::open_poll(Poll poll, const Members& members, Seconds now, Actions& actions) {
  const std::vector<ClientId> here =
      poll.task == WorkTerms::kUnmask ? std::vector{kSecondServer} : connected_members(members);
  std::set<ClientId> asked;
  for (Question& question : poll.questions) {
    if (!question.clients) question.clients = here;
    std::erase_if(*question.clients,
                  [&](ClientId client) { return !std::ranges::binary_search(here, client); });
    asked.insert(question.clients->begin(), question.clients->end());
  }
  poll_.open(view_->round, poll.task, std::move(asked),
             poll.patience_s > 0 ? now + poll.patience_s : Phase::kNoDeadline,
             poll.number > 0 ? poll.number : polls_);
  for (Question& question : poll.questions) {
    if (!question.clients->empty())
      actions.emplace_back(poll_.ask(std::move(*question.clients), std::move(question.content), now));
  }
}

Verdict PhaseRunner::close_poll(const Children& children, Actions& actions) {
  Phase::Outcome outcome = poll_.close();
  ++polls_;
  append(actions, std::move(outcome.actions));
  SubtreeReport below;
  const Answers answers = unbundle_client_answers(std::move(outcome.answers), children, below, actions);
  view_->metrics.bytes_up += static_cast<std::uint64_t>(below.bytes_up);
  view_->metrics.bytes_down += static_cast<std::uint64_t>(below.bytes_down);
  const Verdict verdict = phases_[current_]->close(answers, *view_);
  append(actions, std::exchange(view_->actions, {}));
  return verdict;
}

// Returns the members, less those that left during an earlier poll, unknown to the coordinator so far.
std::vector<ClientId> PhaseRunner::connected_members(const Members& members) const {
  std::set<ClientId> gone;
  for (const Event& event : held_) {
    if (const auto* left = std::get_if<Left>(&event)) gone.insert(left->client);
    if (const auto* joined = std::get_if<Joined>(&event)) gone.erase(joined->client);
  }
  std::vector<ClientId> here = members.here();
  std::erase_if(here, [&](ClientId client) { return gone.contains(client); });
  return here;
}

std::optional<std::string> PhaseRunner::ends_run() const {
  for (const auto& phase : phases_) {
    if (auto reason = phase->ends_run()) return reason;
  }
  return std::nullopt;
}

void PhaseRunner::complete(std::vector<Event>& roll_call) const {
  if (empty()) return;
  std::ranges::copy(held_, std::back_inserter(roll_call));
  for (Event& event : roll_call) {
    if (auto* joined = std::get_if<Joined>(&event)) joined->has_scale = briefing_.is_briefed(joined->client);
  }
}

std::vector<Event> PhaseRunner::take_comings_and_goings() {
  if (std::ranges::none_of(phases_, &RoundPhase::needs_current_members)) return {};
  std::vector<Event> taken;
  std::ranges::copy_if(held_, std::back_inserter(taken), is_join_or_leave);
  std::erase_if(held_, is_join_or_leave);
  return taken;
}

void PhaseRunner::save(CheckpointWriter& writer) const {
  for (const auto& phase : phases_) phase->save(writer);
}

void PhaseRunner::restore(const CheckpointReader& reader) {
  for (const auto& phase : phases_) phase->restore(reader);
}

}  // namespace gossamer
