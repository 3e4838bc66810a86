#include "server/phases/question_relay.h"

#include <utility>
#include <vector>

#include "server/phases/answer_bundle.h"
#include "server/phases/append.h"

namespace gossamer {

void QuestionRelay::take(Order order) {
  forget();
  order_ = std::move(order);
}

void QuestionRelay::forget() {
  order_.reset();
  poll_ = {};
}

bool QuestionRelay::hear(const Event& event, Seconds now, Actions& actions) {
  if (!poll_.is_open()) return is_answer(event);
  append(actions, poll_.ask_again(event, now));
  return poll_.hear(event, now);
}

Actions QuestionRelay::advance(const Members& children, SubtreeReport& below, Seconds now) {
  if (!order_) return {};
  if (!poll_.is_open()) {
    const std::vector<ClientId> here = children.here();
    poll_.open(order_->round_below, order_->terms.task, {here.begin(), here.end()}, Phase::kNoDeadline,
               order_->terms.steps);
    if (!here.empty()) return {poll_.ask(here, order_->content, now)};
  }
  if (!poll_.is_over()) return {};
  Actions actions;
  Report report = acknowledge(order_->round, order_->terms);
  report.update.content =
      bundle_answers(unbundle_client_answers(poll_.close().answers, children.children(), below, actions));
  report.update.info.notes.set(std::exchange(below, {}));
  actions.emplace_back(std::move(report));
  order_.reset();
  return actions;
}

Report QuestionRelay::acknowledge(Round round, const WorkTerms& terms) const {
  Report report;
  UpdateInfo& info = report.update.info;
  info.client = self_;
  info.round = round;
  info.sequence = static_cast<std::uint64_t>(terms.steps);
  info.notes.set(AnswerNote{terms.task});
  return report;
}

}  // namespace gossamer
