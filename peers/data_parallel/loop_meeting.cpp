#include "peers/data_parallel/loop_meeting.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "core/logging.h"
#include "core/overloaded.h"
#include "core/settings/agreed_digest.h"
#include "core/text/printable.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

using FloatSeconds = std::chrono::duration<double>;

constexpr FloatSeconds kSilentWait{10}, kSilentStep{30};

// Returns "peer 1", or "peers 1, 2".
std::string peer_list_text(const std::set<ClientId>& peers) {
  std::string text;
  for (const ClientId peer : peers) text += (text.empty() ? " " : ", ") + std::to_string(peer);
  return (peers.size() == 1 ? "peer" : "peers") + text;
}

const ParameterLayout& layout_of_hellos() {
  static const ParameterLayout layout({{"data_parallel", {1}, 0, 0, TensorRole::parameter}});
  return layout;
}

// Returns "NAME = VALUE here, VALUE at peer K" for the first term that differs. The protocol fixes "NAME = ".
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

Hello loop_hello(const Options& plain) { return {agreed_digest(plain), layout_of_hellos().fingerprint()}; }

// The flood guard is off: each step sends a vote, so any rate of frames is legitimate.
LoopMeeting::LoopMeeting(const Options& plain, Transport& transport, std::chrono::duration<double> patience)
    : transport_(transport),
      connections_(plain, layout_of_hellos(), transport,
                   {.population = membership::kMostLoopPeers, .assigns_ids = false, .guards_floods = false}),
      patience_(patience) {}

void LoopMeeting::handle_received(Result<Message> received, Clock::time_point now) {
  now_ = now;
  std::visit(Overloaded{
                 [](std::monostate) {},
                 [&](const Connections::Applicant& applicant) { host_.admit(applicant); },
                 [&](const Frame& frame) { host_.handle_frame(frame); },
                 [&](const Connections::Lost& lost) {
                   for (const ClientId client : lost.clients) host_.dismiss(client, lost.reason);
                 },
                 // Disconnect the senders, or the leader would wait for the dropped frame forever.
                 [&](const Connections::Garbled& garbled) {
                   for (const ClientId client : garbled.clients) {
                     if (const auto rank = connections_.rank_of(client)) transport_.disconnect(*rank);
                     host_.dismiss(client, garbled.reason);
                   }
                 },
             },
             connections_.take(std::move(received)));
  if (!host_.has_leader()) start_leader_if_ready();
  end_long_waits();
  find_stuck_peers();
}

bool LoopMeeting::is_needed() const {
  return std::ranges::any_of(peers_, [](const auto& entry) { return entry.second.introduction.is_running; });
}

void LoopMeeting::check(const membership::Answer& answer) {
  std::visit(Overloaded{
                 [&](const membership::Introduction& own) {
                   if (!peers_.contains(own.from)) take_introduction(own);
                 },
                 [&](const membership::Ready& ready) {
                   if (!peers_.contains(ready.from)) return;
                   peers_.at(ready.from).introduction.is_running = ready.number > 0;
                   if (!ready.state) expel(ready.from, "it has no model");
                 },
                 [&](const membership::LoopBlocked& loop) {
                   if (peers_.contains(loop.from))
                     peers_.at(loop.from).waits_since = loop.waits ? std::optional(now_) : std::nullopt;
                 },
                 [&](const membership::Vote& vote) { compare_step_terms(vote); },
                 [&](const membership::StateCopied& one) {
                   if (one.number != group_.number || copying_.erase(one.from) == 0 || !copying_.empty())
                     return;
                   for (const ClientId to : group_.members) tell(to, membership::encode(0, to, one));
                 },
             },
             answer);
}

void LoopMeeting::take_introduction(const membership::Introduction& own) {
  const ClientId client = own.from;
  // If terms differ, a peer that has trained wins over peers that merely connected first.
  while (!peers_.empty() && peers_.begin()->second.introduction.terms != own.terms) {
    const auto& [other, peer] = *peers_.begin();
    const std::string& theirs = peer.introduction.terms;
    if (is_needed() || !own.is_running)
      return dismiss_peer(client, first_difference(own.terms, theirs, other), FrameType::refuse,
                          FailureCode::differs);
    dismiss_peer(other, first_difference(theirs, own.terms, client), FrameType::refuse, FailureCode::differs);
  }
  peers_.emplace(client, Peer{own, now_});
  host_.add(client);
}

// Compares the votes' terms before the leader gets the last vote, so that a mismatched sum does not count.
void LoopMeeting::compare_step_terms(const membership::Vote& vote) {
  if (!peers_.contains(vote.from) || vote.number != group_.number ||
      !std::ranges::contains(group_.members, vote.from))
    return;
  votes_.insert_or_assign(vote.from, vote);
  if (votes_.size() < group_.members.size()) return;
  const std::map<ClientId, membership::Vote> votes = std::exchange(votes_, {});
  std::map<std::string_view, std::size_t> holders;
  for (const auto& [client, one] : votes) ++holders[one.terms];
  if (holders.size() == 1) return;
  const auto& [witness, right] = *std::ranges::max_element(votes, {}, [&](const auto& entry) {
    return std::pair(entry.second.seniority, holders.at(entry.second.terms));
  });
  for (const auto& [client, one] : votes) {
    if (one.terms != right.terms)
      dismiss_peer(client, first_difference(one.terms, right.terms, witness), FrameType::finish,
                   FailureCode::differs);
  }
}

void LoopMeeting::dismiss_peer(ClientId client, const std::string& reason, FrameType as, FailureCode code) {
  connections_.send(client, encode_text(as, 0, client, reason, code));
  if (!peers_.contains(client)) log_warning("peer " + std::to_string(client) + " is refused: " + reason);
  host_.dismiss(client, reason);
}

void LoopMeeting::forget(ClientId client, const std::string& reason, bool is_loss) {
  connections_.remove(client);
  if (peers_.erase(client) == 0) return;
  const std::string name = "peer " + std::to_string(client);
  is_loss ? log_warning(name + " is out: " + reason) : log_info(name + " has left: " + reason);
  // Also stop a leader that has formed no group yet: without this peer, too few may be here to start.
  if (peers_.empty() || group_.members.empty()) host_.stop_leader();
}

// Starts the leader if enough peers are here. Restarted peers first wait for the members of a running group.
void LoopMeeting::start_leader_if_ready() {
  if (peers_.empty()) return;
  const membership::Introduction& group = peers_.begin()->second.introduction;
  const bool may_start = group.start_clients > 0 && std::ssize(peers_) >= group.start_clients;
  const auto has_waited = [&](const auto& entry) {
    return (may_start || entry.second.introduction.is_running) && now_ - entry.second.since >= kGrace;
  };
  if (std::ssize(peers_) < group.population && std::ranges::none_of(peers_, has_waited)) return;
  group_ = {};
  host_.start_leader(
      group.min_peers, std::nullopt,
      group.needs_majority ? membership::MajorityRule::always : membership::MajorityRule::to_found);
}

std::string LoopMeeting::describe_missing_peers(const std::string& after) const {
  const membership::Introduction& group = peers_.begin()->second.introduction;
  const auto missing = host_.has_leader() ? host_.leader()->missing_peers() : membership::Quorum::Ids{};
  if (missing.empty()) {
    return "only " + std::to_string(peers_.size()) + " of " +
           (host_.has_leader() ? "topology.min_peers = " + std::to_string(group.min_peers)
                               : "data.clients = " + std::to_string(group.population)) +
           " peers are connected" + after;
  }
  return "no majority of the group's last members is here" + after + "; start " + peer_list_text(missing) +
         " again" + (group_.members.empty() ? ", or all peers from a checkpoint" : "") +
         (group.needs_majority
              ? "; with topology.min_peers fewer may go on, unless the rendezvous is lost too"
              : "");
}

void LoopMeeting::end_long_waits() {
  auto& wait = host_.wait(now_);
  const auto silence = std::min(kSilentWait, patience_ / 2);
  if (wait && now_ - wait->since > silence && !std::exchange(wait->is_logged, true))
    log_info("waiting for peers: " + describe_missing_peers(""));
  std::vector<ClientId> impatient;
  for (auto& [client, peer] : peers_) {
    auto since = peer.waits_since && !is_member(peer) ? *peer.waits_since : now_;
    if (wait) since = std::max(wait->since, peer.since);
    const bool is_long = now_ - since > silence;
    if (!std::exchange(peer.was_told_why, is_long) && is_long)
      warn(client, wait ? "waiting for peers: " + describe_missing_peers("")
                        : "waiting to join after the group's next all-reduce");
    if (wait && now_ - since > patience_) impatient.push_back(client);
  }
  if (impatient.empty()) return;
  const std::string reason =
      describe_missing_peers(" after client.server_timeout_s = " + shortest(patience_.count()));
  for (const ClientId client : impatient) expel(client, reason);
}

void LoopMeeting::find_stuck_peers() {
  if (!host_.has_leader()) return;
  const FloatSeconds limit(peers_.begin()->second.introduction.stuck_timeout_s);
  const FloatSeconds silence = limit.count() > 0 ? std::min(kSilentStep, limit / 2) : kSilentStep;
  const bool member_waits = std::ranges::any_of(
      peers_, [&](const auto& entry) { return entry.second.waits_since && is_member(entry.second); });
  std::set<ClientId> slow, stuck;
  for (auto& [client, peer] : peers_) {
    const bool is_awaited = member_waits && !peer.waits_since && host_.leader()->waits_for_peer(client);
    peer.slow_since = is_awaited ? std::optional(peer.slow_since.value_or(now_)) : std::nullopt;
    const FloatSeconds time = now_ - peer.slow_since.value_or(now_);
    if (!std::exchange(peer.is_reported_slow, time > silence) && time > silence) slow.insert(client);
    if (limit.count() > 0 && time > limit) stuck.insert(client);
  }
  if (slow.empty() && stuck.empty()) return;
  const std::string setting = "topology.stuck_timeout_s = " + shortest(limit.count());
  if (!slow.empty()) {
    const std::string text = "the group has waited " + shortest(silence.count()) + " s for the loop of " +
                             peer_list_text(slow) +
                             (limit.count() > 0 ? "; a stuck peer is expelled after " + setting : "");
    log_info(text);
    for (const auto& entry : peers_) warn(entry.first, text);
  }
  for (const ClientId client : stuck)
    expel(client, "its loop is stuck: the group has waited for it longer than " + setting +
                      "; raise that if a loop may take so long");
}

// Before the leader's first membership, every peer that has trained counts as a member.
bool LoopMeeting::is_member(const Peer& peer) const {
  return peer.introduction.is_running &&
         (group_.members.empty() || std::ranges::contains(group_.members, peer.introduction.from));
}

void LoopMeeting::warn(ClientId client, const std::string& text) {
  tell(client, membership::encode(0, client, membership::Warning{text}));
}

void LoopMeeting::enter(const membership::Membership& formed) {
  group_ = formed.group;
  votes_.clear();
  copying_ = {group_.members.begin(), group_.members.end()};
  for (const ClientId member : group_.members) {
    if (const auto peer = peers_.find(member); peer != peers_.end())
      peer->second.introduction.is_running = true;
  }
}

// The group's model is lost, so stop the leader and let the connected peers wait as if they had just arrived.
void LoopMeeting::lose_state() {
  log_warning("no peer that is here holds the group's newest model; those that are left may start again");
  host_.stop_leader();
  for (auto& entry : peers_) entry.second.since = now_;
}

}  // namespace gossamer
