// The part of MeetingPoint that topology.min_peers adds: it drives a membership::Leader.
#include <algorithm>
#include <vector>

#include "comms/codec.h"
#include "core/logging.h"
#include "core/overloaded.h"
#include "peers/meeting_point.h"

namespace gossamer {
namespace {

constexpr const char* kPeersTimeout = "server.peers_timeout_s";

// Returns for how many seconds the condition has been true without a break; -1 if it is false.
double seconds_of(bool condition, std::optional<Transport::Clock::time_point>& since) {
  const auto now = Transport::Clock::now();
  since = condition ? std::optional(since.value_or(now)) : std::nullopt;
  return since ? std::chrono::duration<double>(now - *since).count() : -1;
}

}  // namespace

using membership::Leader;

void MeetingPoint::look_into(const RunFolder& folder) {
  if (min_peers_ > 0) earlier_.emplace(folder, options_.flag("run.resume"));
}

bool MeetingPoint::peers_can_go_on() const {
  return earlier_ && std::ranges::any_of(completed_, [&](const auto& entry) {
           return earlier_->lead_to(entry.second, coordinator_->version());
         });
}

// Peers that have outlived a server come back at once. Others have to be started.
bool MeetingPoint::may_resume_with_fewer() {
  if (min_peers_ == 0 || !options_.flag("run.resume")) return false;
  const double waited = seconds_of(std::ssize(addresses_) >= min_peers_, enough_since_);
  return waited >= options_.real(kPeersTimeout) ||
         (waited >= options_.real("server.client_timeout_s") && peers_can_go_on());
}

// If the peers keep their model, the coordinator begins with their first membership.
void MeetingPoint::begin_memberships() {
  for (const ClientId client : connections_->clients())
    (addresses_.contains(client) ? known_ : newcomers_).insert(client);
  const std::vector<ClientId> peers(known_.begin(), known_.end());
  for (const ClientId client : peers) end_registration(client);
  memberships_.emplace(static_cast<std::size_t>(min_peers_), known_);
  if (!peers_can_go_on()) {
    memberships_->begin_with({coordinator_->version(), 0});
    if (earlier_) earlier_->drop();
    entered_ = known_;
    recorder_->begin(peers, coordinator_->version());
  }
  for (const ClientId client : peers) perform(memberships_->came(client));
}

// Addresses come with the membership.
void MeetingPoint::end_registration(ClientId client) {
  const std::vector<std::string> nobody(static_cast<std::size_t>(coordinator_->population()));
  connections_->send(client, encode_roster(run_id_, client, nobody));
}

void MeetingPoint::admit_newcomer(const Connections::Applicant& applicant) {
  if (connections_->seat(applicant) != Connections::Seat::fresh) return;
  dismiss(applicant.client, "it has reconnected");
  newcomers_.insert(applicant.client);
  connections_->send(applicant.client, encode_text(FrameType::welcome, run_id_, applicant.client, ""));
}

void MeetingPoint::introduce_newcomer(ClientId client) {
  end_registration(client);
  known_.insert(client);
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
  if (known_.erase(client) > 0) last_loss_ = "client " + std::to_string(client) + " is lost (" + reason + ")";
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
  if (earlier_ && coordinator_->is_running()) earlier_->follow(*run_keeper_, *coordinator_);
  perform(memberships_->allow(coordinator_->version() + 1));
}

void MeetingPoint::wait_for_enough(bool is_stopped) {
  const bool was_waiting = too_few_since_.has_value();
  const double waited = seconds_of(std::ssize(known_) < min_peers_ || model_is_lost_, too_few_since_);
  if (waited < 0 || recorder_->end()) return;
  const std::string lack = std::ssize(known_) >= min_peers_
                               ? PeerCoordinator::kModelIsLost
                               : std::to_string(known_.size()) + " of " + options_.raw("data.clients") +
                                     " peers are left, topology.min_peers = " + std::to_string(min_peers_);
  const std::string limit = std::string(kPeersTimeout) + " = " + options_.raw(kPeersTimeout);
  if (is_stopped) return recorder_->fail(last_loss_ + "; " + lack);
  if (waited >= options_.real(kPeersTimeout))
    return recorder_->fail(last_loss_ + "; " + lack + ", after " + limit);
  if (!was_waiting) log_warning(lack + "; waiting for " + limit);
}

void MeetingPoint::perform(const Leader::Actions& actions) {
  const membership::Membership* formed = nullptr;
  const auto send = [&](const Leader::Send& order) {
    tell(order.to, membership::encode(run_id_, order.to, order.order));
    if (const auto* one = std::get_if<membership::Membership>(&order.order)) formed = one;
  };
  const auto expel = [&](const Leader::Expel& expelled) {
    recorder_->expel(expelled.client, expelled.reason);
    dismiss(expelled.client, expelled.reason);
  };
  const auto note = [&](Leader::StateIsLost) { model_is_lost_ = true; };
  for (const Leader::Action& action : actions) {
    if (!recorder_->end()) std::visit(Overloaded{send, expel, note}, action);
  }
  if (formed != nullptr && !recorder_->end()) enter(formed->group.members, formed->state.step);
}

void MeetingPoint::enter(const std::vector<ClientId>& members, Round completed) {
  model_is_lost_ = false;
  const bool goes_on = !coordinator_->is_running();
  if (goes_on) {
    if (!earlier_->lead_to(completed, coordinator_->version()))
      return recorder_->fail(PeerCoordinator::kModelIsLost);
    log_info(std::to_string(members.size()) + " peers go on after round " + std::to_string(completed));
    const Round version = earlier_->record_again(completed, *coordinator_, *run_keeper_);
    start_clock();
    recorder_->begin({}, version);
  }
  for (const ClientId client : members) {
    if (!entered_.insert(client).second) continue;
    if (!goes_on)
      log_info("client " + std::to_string(client) + " joins after round " + std::to_string(completed));
    recorder_->rejoin(client, completed + 1);
  }
  if (!coordinator_->take_over(completed)) return;
  for (const ClientId client : members)
    tell(client, encode_report(run_id_, {{.client = client, .round = completed}}));
}

void MeetingPoint::tell(ClientId client, const Frame& frame) {
  run_keeper_->count_control(frame.wire_bytes());
  connections_->ask(client, 1);
  connections_->send(client, frame);
}

// The recorder has told the members.
void MeetingPoint::see_newcomers_off() {
  const Finish& end = *recorder_->end();
  for (const ClientId client : connections_->clients()) {
    if (!coordinator_->is_present(client))
      connections_->send(client, encode_finish(run_id_, client, end.reason, end.success));
  }
  if (earlier_) earlier_->end();
}

}  // namespace gossamer
