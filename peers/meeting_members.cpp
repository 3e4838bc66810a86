// The part of MeetingPoint that topology.min_peers adds: it drives a membership::Keeper.
#include <vector>

#include "comms/codec.h"
#include "core/logging.h"
#include "core/overloaded.h"
#include "peers/meeting_point.h"

namespace gossamer {

using membership::Keeper;

void MeetingPoint::begin_memberships(const std::vector<ClientId>& peers) {
  entered_.insert(peers.begin(), peers.end());
  memberships_.emplace(static_cast<std::size_t>(membership::min_peers(options_)), entered_);
  for (const ClientId client : peers) perform(memberships_->came(client));
}

void MeetingPoint::admit_newcomer(const Connections::Applicant& applicant) {
  if (connections_->seat(applicant) != Connections::Seat::fresh) return;
  dismiss(applicant.client, "it has connected anew");
  newcomers_.insert(applicant.client);
  connections_->send(applicant.client, encode_text(FrameType::welcome, run_id_, applicant.client, ""));
}

// The roster ends its registration. Addresses come with the membership.
void MeetingPoint::introduce_newcomer(ClientId client) {
  const std::vector<std::string> nobody(static_cast<std::size_t>(coordinator_->population()));
  connections_->send(client, encode_roster(run_id_, client, nobody));
  perform(memberships_->came(client));
}

void MeetingPoint::take_from_member(const Frame& frame) {
  const ClientId client = frame.header.client;
  if (frame.header.type == FrameType::leave)
    return dismiss(client, decode_text(frame).value_or("no reason given"));
  if (!membership::is_answer(frame.header.type)) return recorder_->take(frame);
  run_keeper_->count_control(frame.wire_bytes());
  const auto answer = membership::decode_answer(frame);
  if (answer) return perform(memberships_->heard(answer.value()));
  recorder_->expel(client, answer.fault().reason);
  dismiss(client, answer.fault().reason);
}

void MeetingPoint::dismiss(ClientId client, const std::string& reason) {
  recorder_->leave(client, reason);
  entered_.erase(client);
  newcomers_.erase(client);
  perform(memberships_->lost(client));
}

// A sum counts only once the round before it is recorded. Until then every member can show that round's
// model.
void MeetingPoint::follow_recorder() {
  for (const ClientId client : std::set(entered_)) {
    if (!coordinator_->is_present(client)) dismiss(client, "expelled");
  }
  perform(memberships_->allow(coordinator_->version() + 1));
}

void MeetingPoint::perform(const Keeper::Actions& actions) {
  const auto send = [&](const Keeper::Send& order) {
    const Frame frame = membership::encode(run_id_, order.to, order.order);
    run_keeper_->count_control(frame.wire_bytes());
    connections_->ask(order.to, 1);
    connections_->send(order.to, frame);
    const auto* formed = std::get_if<membership::Membership>(&order.order);
    if (formed == nullptr || !entered_.insert(order.to).second) return;
    log_info("client " + std::to_string(order.to) + " joins after round " +
             std::to_string(formed->state.step));
    recorder_->rejoin(order.to, formed->state.step + 1);
  };
  const auto expel = [&](const Keeper::Expel& expelled) {
    entered_.erase(expelled.client);
    recorder_->expel(expelled.client, expelled.reason);
  };
  const auto fail = [&](Keeper::StateIsLost) { recorder_->fail(PeerCoordinator::kModelIsLost); };
  for (const Keeper::Action& action : actions) {
    if (!recorder_->end()) std::visit(Overloaded{send, expel, fail}, action);
  }
}

// The recorder has told the members.
void MeetingPoint::see_newcomers_off() {
  const Finish& end = *recorder_->end();
  for (const ClientId client : connections_->clients()) {
    if (!coordinator_->is_present(client))
      connections_->send(client, encode_finish(run_id_, client, end.reason, end.success));
  }
}

}  // namespace gossamer
