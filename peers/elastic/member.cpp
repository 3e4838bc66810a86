#include "peers/elastic/member.h"

#include <algorithm>
#include <utility>

namespace gossamer::membership {

void Member::set_initial_state(const StateId& state) noexcept {
  state_ = state;
  voted_for_.reset();
  has_verdict_ = false;
}

void Member::handle_order(const Order& order) {
  if (const auto* formed = std::get_if<Membership>(&order)) {
    const auto& members = formed->group.members;
    if (phase_ != Phase::ready || !std::ranges::contains(members, self_)) return;
    if (voted_for_ == formed->state) {  // our last sum counted, but its verdict was lost
      state_ = voted_for_;
      has_verdict_ = true;
    }
    if (state_ != formed->state && (!formed->copies || members.front() == self_)) return;
    voted_for_.reset();
    membership_ = *formed;
    if (!lacks_state()) record_membership_of_state();
    phase_ = Phase::connecting;
  } else if (const auto* verdict = std::get_if<Verdict>(&order)) {
    if (phase_ != Phase::voted || verdict->number != membership_.group.number ||
        verdict->state.step != state_->step + 1)
      return;
    state_ = verdict->state;
    voted_for_.reset();
    has_verdict_ = true;
    phase_ = verdict->is_last ? Phase::called : Phase::summing;
    const auto& members = membership_.group.members;
    if (!quorum_.memberships.empty()) quorum_.memberships = {Quorum::Ids(members.begin(), members.end())};
  } else if (const auto* shrunk = std::get_if<ShrunkQuorum>(&order)) {
    if (state_ == shrunk->state) quorum_ = shrunk->quorum;
  } else if (std::holds_alternative<CallForReady>(order) &&
             phase_ != Phase::ready) {  // a Ready already sent answers this call
    phase_ = Phase::called;
  }
}

void Member::reconnected() noexcept {
  if (std::exchange(phase_, Phase::apart) == Phase::voted) is_in_doubt_ = true;
}

Member::Duty Member::duty() const noexcept {
  if (has_verdict_) return Duty::apply;
  switch (phase_) {
    case Phase::called:
      return Duty::listen;
    case Phase::connecting:
      return Duty::connect;
    case Phase::copying:
      return Duty::copy;
    case Phase::summing:
      return Duty::sum;
    default:
      return Duty::wait;
  }
}

Ready Member::on_listening(std::string address) {
  phase_ = Phase::ready;
  Ready ready{self_, std::move(address), state_, number_of_state_, std::exchange(suspect_, std::nullopt)};
  if (is_in_doubt_) ready.in_doubt = voted_for_;
  ready.quorum = quorum_;
  return ready;
}

void Member::on_copied() {
  state_ = membership_.state;
  record_membership_of_state();
  phase_ = Phase::summing;
}

void Member::record_membership_of_state() {
  number_of_state_ = membership_.group.number;
  quorum_ = membership_.quorum;
}

Vote Member::on_summed(std::uint64_t checksum) noexcept {
  phase_ = Phase::voted;
  is_in_doubt_ = false;
  voted_for_ = state_->next(checksum);
  return {self_, membership_.group.number, state_->step + 1, checksum};
}

void Member::report_broken_link(Rank rank) {
  const auto& members = membership_.group.members;
  if (rank >= 0 && rank < std::ssize(members)) suspect_ = members[static_cast<std::size_t>(rank)];
  phase_ = Phase::called;
}

}  // namespace gossamer::membership
