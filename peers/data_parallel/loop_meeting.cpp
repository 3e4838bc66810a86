#include "peers/data_parallel/loop_meeting.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "core/logging.h"
#include "core/overloaded.h"
#include "core/printable.h"
#include "core/settings/agreed_digest.h"
#include "core/text.h"

namespace gossamer {
namespace {

constexpr std::int64_t kMostLoopPeers = 65'536;
constexpr std::chrono::seconds kSilentWait{10};

const ParameterLayout& layout_of_hellos() {
  static const ParameterLayout layout({{"data_parallel", {1}, 0, 0, TensorRole::parameter}});
  return layout;
}

Frame frame_of_terms(const FrameHeader& header, std::string_view terms) {
  const auto bytes = std::as_bytes(std::span(terms));
  return make_frame(header, SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end())));
}

std::string terms_in(const Frame& frame) {
  return {reinterpret_cast<const char*>(frame.payload.bytes.data()), frame.payload.size()};
}

// "NAME = VALUE here, VALUE at peer K", for the first name that differs.
std::string first_difference(std::string_view here, std::string_view there, ClientId other) {
  constexpr std::string_view kSign = " = ", kMissing = "missing";
  std::vector<std::string_view> names;
  std::map<std::string_view, std::pair<std::string_view, std::string_view>> values;
  for (const bool is_here : {true, false}) {
    for (std::string_view rest = is_here ? here : there; !rest.empty();) {
      const std::string_view line = rest.substr(0, rest.find('\n'));
      rest.remove_prefix(std::min(rest.size(), line.size() + 1));
      const std::string_view name = line.substr(0, line.find(kSign));
      const auto [entry, is_new] = values.try_emplace(name, kMissing, kMissing);
      if (is_new) names.push_back(name);
      (is_here ? entry->second.first : entry->second.second) =
          line.substr(std::min(line.size(), name.size() + kSign.size()));
    }
  }
  const std::string place = " at peer " + std::to_string(other);
  for (const std::string_view name : names) {
    const auto [own, theirs] = values.at(name);
    if (own != theirs)
      return printable(name) + " = " + printable(own) + " here, " + printable(theirs) + place;
  }
  return "the same terms in another order than" + place;
}

}  // namespace

Frame LoopIntroduction::frame(ClientId from) const {
  return frame_of_terms({.type = FrameType::state,
                         .round = start_clients,
                         .client = from,
                         .sequence = static_cast<std::uint64_t>(min_peers),
                         .weight = is_running ? 1.0 : 0.0,
                         .samples = population},
                        terms);
}

Hello loop_hello(const Options& plain) { return {agreed_digest(plain), layout_of_hellos().fingerprint()}; }

Frame with_terms(const Frame& vote, std::int64_t seniority, std::string_view terms) {
  FrameHeader header = vote.header;
  header.samples = seniority;
  return frame_of_terms(header, terms);
}

// Each step has a vote, so no rate of frames is a flood.
LoopMeeting::LoopMeeting(const Options& plain, Transport& transport, std::chrono::duration<double> patience)
    : transport_(transport),
      connections_(plain, layout_of_hellos(), transport,
                   {.population = kMostLoopPeers, .assigns_ids = false, .guards_floods = false}),
      patience_(patience) {}

void LoopMeeting::take(Result<Message> received, Clock::time_point now) {
  now_ = now;
  std::visit(Overloaded{
                 [](std::monostate) {},
                 [&](const Connections::Applicant& applicant) { admit(applicant); },
                 [&](const Frame& frame) { hear(frame); },
                 [&](const Connections::Lost& lost) {
                   for (const ClientId client : lost.clients) forget(client, lost.reason);
                 },
                 // The leader would wait for the dropped frame for ever.
                 [&](const Connections::Garbled& garbled) {
                   for (const ClientId client : garbled.clients) ask_to_reconnect(client, garbled.reason);
                 },
             },
             connections_.take(std::move(received)));
  if (!leader_) begin_if_complete();
  end_long_waits();
}

bool LoopMeeting::is_needed() const {
  return std::ranges::any_of(peers_, [](const auto& entry) { return entry.second.introduction.is_running; });
}

void LoopMeeting::admit(const Connections::Applicant& applicant) {
  const ClientId client = applicant.client;
  if (connections_.seat(applicant) != Connections::Seat::fresh) return;
  if (peers_.contains(client)) {
    forget(client, "it has reconnected");
    connections_.seat(applicant);
  }
  connections_.send(client, encode_text(FrameType::welcome, 0, client, ""));
}

void LoopMeeting::hear(const Frame& frame) {
  const ClientId client = frame.header.client;
  if (frame.header.type == FrameType::leave)
    return forget(client, decode_text(frame).value_or("no reason given"), false);
  const auto peer = peers_.find(client);
  if (peer == peers_.end() && frame.header.type == FrameType::state) return introduce(frame);
  if (peer == peers_.end() || !membership::is_answer(frame.header.type)) return;
  const auto answer = membership::decode_answer(frame);
  if (!answer) return send_away(client, answer.fault().reason);
  if (const auto* ready = std::get_if<membership::Ready>(&answer.value())) {
    if (!ready->state) return send_away(client, "it has no model");
    peer->second.ready = *ready;
  } else if (frame.header.sequence == group_.number && std::ranges::count(group_.members, client) > 0) {
    ballots_.insert_or_assign(client, Ballot{frame.header.samples, terms_in(frame)});
    if (ballots_.size() == group_.members.size()) compare_ballots();
  }
  if (leader_) perform(leader_->heard(answer.value()));
}

void LoopMeeting::introduce(const Frame& frame) {
  const FrameHeader& header = frame.header;
  const ClientId client = header.client;
  if (header.samples > kMostLoopPeers || client >= header.samples || header.sequence == 0 ||
      std::cmp_greater(header.sequence, header.samples))
    return send_away(client, "an invalid introduction");
  const LoopIntroduction own{header.samples, static_cast<std::int64_t>(header.sequence), header.round,
                             header.weight > 0, terms_in(frame)};
  // A peer that has trained counts for more than those that have only come first.
  while (!peers_.empty() && peers_.begin()->second.introduction.terms != own.terms) {
    const auto& [other, peer] = *peers_.begin();
    const std::string& theirs = peer.introduction.terms;
    if (is_needed() || !own.is_running)
      return send_away(client, first_difference(own.terms, theirs, other), FrameType::refuse);
    send_away(other, first_difference(theirs, own.terms, client), FrameType::refuse);
  }
  peers_.emplace(client, Peer{own, now_});
  if (leader_) perform(leader_->came(client));
}

// Before the last vote reaches the leader, so that a sum with an odd peer does not count.
void LoopMeeting::compare_ballots() {
  const std::map<ClientId, Ballot> ballots = std::exchange(ballots_, {});
  std::map<std::string_view, std::size_t> holders;
  for (const auto& [client, ballot] : ballots) ++holders[ballot.terms];
  if (holders.size() == 1) return;
  const auto& [witness, right] = *std::ranges::max_element(ballots, {}, [&](const auto& entry) {
    return std::pair(entry.second.seniority, holders.at(entry.second.terms));
  });
  for (const auto& [client, ballot] : ballots) {
    if (ballot.terms != right.terms) send_away(client, first_difference(ballot.terms, right.terms, witness));
  }
}

void LoopMeeting::send_away(ClientId client, const std::string& reason, FrameType as) {
  connections_.send(client, encode_text(as, 0, client, reason));
  if (!peers_.contains(client)) log_warning("peer " + std::to_string(client) + " is refused: " + reason);
  forget(client, reason);
}

void LoopMeeting::ask_to_reconnect(ClientId client, const std::string& reason) {
  if (const auto rank = connections_.rank_of(client)) transport_.disconnect(*rank);
  forget(client, reason);
}

void LoopMeeting::forget(ClientId client, const std::string& reason, bool is_loss) {
  connections_.remove(client);
  if (peers_.erase(client) == 0) return;
  const std::string name = "peer " + std::to_string(client);
  is_loss ? log_warning(name + " is out: " + reason) : log_info(name + " has left: " + reason);
  if (peers_.empty()) leader_.reset();
  if (leader_) perform(leader_->lost(client));
}

// A peer that was started again must not begin anew while members of a running group are on their way.
void LoopMeeting::begin_if_complete() {
  if (peers_.empty()) return;
  const LoopIntroduction& group = peers_.begin()->second.introduction;
  const bool may_start = group.start_clients > 0 && std::ssize(peers_) >= group.start_clients;
  const auto has_waited = [&](const auto& entry) {
    return (may_start || entry.second.introduction.is_running) && now_ - entry.second.since >= kGrace;
  };
  if (std::ssize(peers_) < group.population && std::ranges::none_of(peers_, has_waited)) return;
  std::set<ClientId> here;
  std::vector<membership::Ready> answers;  // to an earlier leader; they are not given twice
  for (const auto& [client, peer] : peers_) {
    here.insert(client);
    if (peer.ready) answers.push_back(*peer.ready);
  }
  leader_.emplace(static_cast<std::size_t>(group.min_peers), here);
  for (const ClientId client : here) perform(leader_->came(client));
  for (const membership::Ready& ready : answers) {
    if (leader_) perform(leader_->heard(ready));
  }
}

void LoopMeeting::end_long_waits() {
  const LoopIntroduction* group = peers_.empty() ? nullptr : &peers_.begin()->second.introduction;
  if (group == nullptr || (leader_ && std::ssize(peers_) >= group->min_peers)) {
    too_few_since_.reset();
    has_warned_ = false;
    return;
  }
  if (!too_few_since_) too_few_since_ = now_;
  const std::string count = std::to_string(peers_.size()) + " of " +
                            (leader_ ? "topology.min_peers = " + std::to_string(group->min_peers)
                                     : "data.clients = " + std::to_string(group->population));
  if (now_ - *too_few_since_ > kSilentWait && !std::exchange(has_warned_, true))
    log_warning("waiting for peers: " + count + " are here");
  std::vector<ClientId> impatient;
  for (const auto& [client, peer] : peers_) {
    if (now_ - std::max(*too_few_since_, peer.since) > patience_) impatient.push_back(client);
  }
  for (const ClientId client : impatient) {
    send_away(client, "only " + count +
                          " peers are here after client.server_timeout_s = " + shortest(patience_.count()));
  }
}

void LoopMeeting::perform(const membership::Leader::Actions& actions) {
  using membership::Leader;
  const auto send = [&](const Leader::Send& order) {
    connections_.send(order.to, membership::encode(0, order.to, order.order));
    const auto* formed = std::get_if<membership::Membership>(&order.order);
    const auto peer = peers_.find(order.to);
    if (formed == nullptr || peer == peers_.end()) return;
    peer->second.ready.reset();
    peer->second.introduction.is_running = true;
    group_ = formed->group;
    ballots_.clear();
  };
  const auto expel = [&](const Leader::Expel& expelled) { send_away(expelled.client, expelled.reason); };
  // The group is gone. Those who are here are met as by a new meeting point.
  const auto begin_anew = [&](Leader::StateIsLost) {
    log_warning("no peer that is here holds the group's newest model; those that are left may start again");
    leader_.reset();
    for (auto& entry : peers_) entry.second.since = now_;
  };
  for (const Leader::Action& action : actions) std::visit(Overloaded{send, expel, begin_anew}, action);
}

}  // namespace gossamer
