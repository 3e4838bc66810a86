#include "server/phases/phase.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace gossamer {

void Phase::open(Round round, std::int64_t task, std::set<ClientId> clients, Seconds until,
                 std::int64_t number) {
  open_ = true;
  late_ = false;
  round_ = round;
  task_ = task;
  until_ = until;
  number_ = number;
  asked_.clear();
  waiting_ = std::move(clients);
  answers_.clear();
}

SendModel Phase::ask(std::vector<ClientId> clients, Compressed content, Seconds now) {
  asked_.emplace_back(clients, content);
  return question(std::move(clients), std::move(content), now);
}

Actions Phase::ask_again(const Event& event, Seconds now) const {
  const auto* joined = std::get_if<Joined>(&event);
  if (joined == nullptr || !waiting_.contains(joined->client)) return {};
  const auto own = std::find_if(asked_.rbegin(), asked_.rend(), [&](const auto& earlier) {
    return std::ranges::binary_search(earlier.first, joined->client);
  });
  if (own != asked_.rend()) return {question({joined->client}, own->second, now)};
  return {question({joined->client}, asked_.empty() ? Compressed{} : asked_.back().second, now)};
}

SendModel Phase::question(std::vector<ClientId> clients, Compressed content, Seconds now) const {
  SendModel send{round_, std::move(clients), std::move(content), std::nullopt, now};
  send.terms.task = task_;
  send.terms.steps = number_;
  if (std::isfinite(until_)) send.deadline = until_;
  return send;
}

bool Phase::hear(const Event& event, Seconds now) {
  if (const auto* arrived = std::get_if<Arrived>(&event)) {
    const UpdateInfo& info = arrived->update.info;
    const auto answer = info.notes.get<AnswerNote>();
    if (!answer) return false;
    const bool is_current = number_ == 0 || info.sequence == static_cast<std::uint64_t>(number_);
    if (answer->task == task_ && info.round == round_ && is_current && waiting_.erase(info.client) > 0)
      answers_.emplace(info.client, arrived->update);
    return true;  // consumed, even if it was a repeated or late answer
  }
  if (const auto* dropped = std::get_if<Dropped>(&event))
    return dropped->round == round_ && waiting_.erase(dropped->client) > 0;
  if (const auto* left = std::get_if<Left>(&event)) waiting_.erase(left->client);
  const auto* deadline = std::get_if<Deadline>(&event);
  if (deadline != nullptr && deadline->token == round_ && std::isfinite(until_)) {
    // All phases of a round use the same token, so check the clock: the event may be an earlier phase's
    // deadline.
    late_ = late_ || now >= until_;
    return true;
  }
  return false;
}

Phase::Outcome Phase::close() {
  open_ = false;
  asked_.clear();
  Outcome outcome{std::exchange(answers_, {}), {}};
  if (!waiting_.empty()) outcome.actions.emplace_back(Abandon{round_, {waiting_.begin(), waiting_.end()}});
  waiting_.clear();
  return outcome;
}

bool is_answer(const Event& event) {
  const auto* arrived = std::get_if<Arrived>(&event);
  return arrived != nullptr && arrived->update.info.notes.get<AnswerNote>();
}

}  // namespace gossamer
