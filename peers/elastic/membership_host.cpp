#include "peers/elastic/membership_host.h"

#include <set>
#include <vector>

#include "core/overloaded.h"

namespace gossamer {

bool MembershipHost::admit(const Connections::Applicant& applicant) {
  if (connections_.seat(applicant) != Connections::Seat::fresh) return false;
  dismiss(applicant.client, "it has reconnected");
  connections_.seat(applicant);  // seat it again: dismiss() may have removed it
  connections_.send(applicant.client, encode_text(FrameType::welcome, run_id_, applicant.client, ""));
  return true;
}

void MembershipHost::add(ClientId client) {
  peers_.try_emplace(client);
  if (leader_) perform(leader_->add_peer(client));
}

void MembershipHost::dismiss(ClientId client, const std::string& reason, bool is_loss) {
  owner_.forget(client, reason, is_loss);
  if (peers_.erase(client) > 0 && leader_)
    perform(is_loss ? leader_->peer_lost(client) : leader_->peer_left(client));
}

void MembershipHost::handle_frame(const Frame& frame) {
  const ClientId client = frame.header.client;
  if (frame.header.type == FrameType::leave)
    return dismiss(client, decode_text(frame).value_or("no reason given"), false);
  if (frame.header.type != FrameType::membership) return;
  const auto answer = membership::decode_answer(frame);
  if (!answer) return owner_.expel(client, answer.fault().reason);
  owner_.check(answer.value());
  if (!has(client)) return;
  if (const auto* ready = std::get_if<membership::Ready>(&answer.value())) peers_[client] = *ready;
  if (leader_) perform(leader_->handle_answer(answer.value()));
}

void MembershipHost::start_leader(std::int64_t min_members, std::optional<membership::StateId> first,
                                  membership::MajorityRule majority) {
  std::set<ClientId> here;
  std::vector<membership::Ready> answers;  // sent to an earlier leader; peers do not repeat them
  for (const auto& [client, ready] : peers_) {
    here.insert(client);
    if (ready) answers.push_back(*ready);
  }
  min_members_ = min_members;
  state_is_lost_ = false;
  leader_.emplace(static_cast<std::size_t>(min_members), here, majority);
  if (first) leader_->set_first_state(*first);
  for (const ClientId client : here) perform(leader_->add_peer(client));
  for (const membership::Ready& ready : answers) {
    if (leader_) perform(leader_->handle_answer(ready));
  }
}

std::optional<MembershipHost::Wait>& MembershipHost::wait(Clock::time_point now) {
  const bool waits = leader_
                         ? peer_count() < min_members_ || state_is_lost_ || !leader_->missing_peers().empty()
                         : !peers_.empty();
  return wait_ = waits ? std::optional(wait_.value_or(Wait{now})) : std::nullopt;
}

void MembershipHost::perform(const membership::Leader::Actions& actions) {
  using membership::Leader;
  const membership::Membership* formed = nullptr;
  const auto send = [&](const Leader::Send& order) {
    owner_.tell(order.to, membership::encode(run_id_, order.to, order.order));
    if (const auto* one = std::get_if<membership::Membership>(&order.order)) {
      formed = one;
      if (has(order.to)) peers_[order.to].reset();
    }
  };
  const auto expel = [&](const Leader::Expel& expelled) { owner_.expel(expelled.client, expelled.reason); };
  const auto note = [&](Leader::StateIsLost) {
    state_is_lost_ = true;
    owner_.lose_state();
  };
  for (const Leader::Action& action : actions) std::visit(Overloaded{send, expel, note}, action);
  if (formed == nullptr) return;
  state_is_lost_ = false;
  owner_.enter(*formed);
}

}  // namespace gossamer
