#include "server/phases/briefing.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "server/sums/second_server_turn.h"

namespace gossamer {
namespace {

bool has_send_to(const Actions& actions, ClientId child) {
  return std::ranges::any_of(actions, [&](const Action& action) {
    const auto* send = std::get_if<SendModel>(&action);
    return send != nullptr && std::ranges::binary_search(send->clients, child);
  });
}

}  // namespace

Briefing::Briefing(ClientId first_child, std::int64_t children)
    : first_(first_child), states_(static_cast<std::size_t>(children), State::away) {}

void Briefing::set(Brief brief) {
  if (brief_ && !std::ranges::equal(brief_->content.payload.bytes, brief.content.payload.bytes)) {
    std::ranges::replace(states_, State::briefed, State::unbriefed);
    briefed_ = 0;
  }
  brief_ = std::move(brief);
}

Actions Briefing::hear(Event event, Seconds now) {
  if (is_acknowledgement(event)) {
    const ClientId child = *client_of(event);
    if (states_[index_of(child)] == State::unbriefed) set_state(child, State::briefed);
    waiting_.erase(child);
  } else {
    if (const auto* joined = std::get_if<Joined>(&event)) {
      set_state(joined->client, joined->has_scale ? State::briefed : State::unbriefed);
      waiting_.erase(joined->client);
    } else if (const auto* left = std::get_if<Left>(&event)) {
      set_state(left->client, State::away);
      waiting_.erase(left->client);
    }
    queue_.push_back(std::move(event));
    // Wait only for the held actions' recipients: a replayed journal may have no answer from other children.
    std::erase_if(waiting_, [&](ClientId child) { return !has_send_to(held_, child); });
  }
  return !held_.empty() && waiting_.empty() ? release_actions(now) : Actions{};
}

std::optional<Event> Briefing::next() {
  if (!waiting_.empty() || queue_.empty()) return std::nullopt;
  Event event = std::move(queue_.front());
  queue_.pop_front();
  return event;
}

void Briefing::requeue_events(std::vector<Event> events) {
  queue_.insert(queue_.begin(), std::make_move_iterator(events.begin()),
                std::make_move_iterator(events.end()));
}

Actions Briefing::pass(Actions actions, Seconds now) {
  if (!brief_) return actions;
  drop_sends_to_rejoining(actions);
  std::set<ClientId> asked;
  for (const Action& action : actions) {
    const auto* send = std::get_if<SendModel>(&action);
    if (send == nullptr || is_for_second_server(*send)) continue;
    round_ = send->round;
    for (const ClientId child : send->clients) {
      if (states_[index_of(child)] == State::unbriefed && !waiting_.contains(child)) asked.insert(child);
    }
  }
  if (waiting_.empty()) {
    if (asked.empty()) return actions;
    held_since_ = now;
    // At the start, brief all children at once, so that later rounds need not wait.
    for (std::size_t i = 0; briefed_ == 0 && i < states_.size(); ++i) {
      if (states_[i] == State::unbriefed) asked.insert(first_ + static_cast<ClientId>(i));
    }
  }
  Actions out;
  for (Action& action : actions) {
    // Hold all actions from the first SendModel on, so that no later Abandon cancels the brief.
    (held_.empty() && !std::holds_alternative<SendModel>(action) ? out : held_).push_back(std::move(action));
  }
  waiting_.insert(asked.begin(), asked.end());
  if (!asked.empty()) out.emplace_back(question_with_brief({asked.begin(), asked.end()}, now));
  return out;
}

// Removes the recipients whose Joined is queued: the coordinator will send their work again when it sees it.
void Briefing::drop_sends_to_rejoining(Actions& actions) {
  const auto returns = [&](ClientId child) {
    return states_[index_of(child)] == State::unbriefed &&
           std::ranges::any_of(queue_, [&](const Event& event) {
             return std::holds_alternative<Joined>(event) && client_of(event) == child;
           });
  };
  for (auto action = actions.begin(); action != actions.end();) {
    auto* const send = std::get_if<SendModel>(&*action);
    if (send != nullptr && !is_for_second_server(*send)) {
      const auto unsent = std::exchange(unsent_deadline_, std::nullopt);
      if (unsent && unsent->first == send->round && !send->deadline) send->deadline = unsent->second;
      std::erase_if(send->clients, returns);
      if (send->clients.empty() && send->deadline) unsent_deadline_.emplace(send->round, *send->deadline);
    }
    action = send != nullptr && send->clients.empty() ? actions.erase(action) : std::next(action);
  }
}

void Briefing::set_state(ClientId child, State state) {
  if (is_briefed(child)) --briefed_;
  states_[index_of(child)] = state;
  if (is_briefed(child)) ++briefed_;
}

// Returns whether the event confirms the brief. A simulated client's dropout does too, since that client
// reads the server's own brief. An emulated client always answers.
bool Briefing::is_acknowledgement(const Event& event) const {
  if (const auto* dropped = std::get_if<Dropped>(&event))
    return dropped->round == round_ && waiting_.contains(dropped->client);
  const auto* arrived = std::get_if<Arrived>(&event);
  return brief_ && arrived != nullptr &&
         arrived->update.info.notes.get_or_default<AnswerNote>().task == brief_->task;
}

SendModel Briefing::question_with_brief(std::vector<ClientId> children, Seconds now) const {
  SendModel send{round_, std::move(children), brief_->content, std::nullopt, now};
  send.terms.task = brief_->task;
  return send;
}

// Returns the held actions, with their times shifted, since their work begins only now.
Actions Briefing::release_actions(Seconds now) {
  for (Action& action : held_) {
    auto* send = std::get_if<SendModel>(&action);
    if (send == nullptr) continue;
    send->since += now - held_since_;
    if (send->deadline) *send->deadline += now - held_since_;
  }
  drop_sends_to_rejoining(held_);
  return std::exchange(held_, {});
}

}  // namespace gossamer
