// The vote follows Keiblinger, Sieg, Ong, Jaghouar, Hagemann: Prime Collective Communications Library, 2025.
#include "peers/elastic/leader.h"

#include <algorithm>
#include <tuple>

namespace gossamer::membership {

Leader::Leader(std::size_t min_members, std::set<ClientId> awaited, MajorityRule majority)
    : min_members_(std::max<std::size_t>(1, min_members)),
      majority_(majority),
      awaited_(std::move(awaited)) {}

Leader::Actions Leader::add_peer(ClientId client) {
  if (connected_.insert(client).second) actions_.emplace_back(Send{client, CallForReady{}});
  return take_actions();
}

Leader::Actions Leader::peer_lost(ClientId client) {
  remove_peer(client);
  form_membership();
  return take_actions();
}

Leader::Actions Leader::peer_left(ClientId client) {
  const Quorum before = quorum_;
  quorum_.remove(client);
  for (const ClientId other : connected_) {
    if (other != client && quorum_ != before)
      actions_.emplace_back(Send{other, ShrunkQuorum{state_, quorum_}});
  }
  return peer_lost(client);
}

Leader::Actions Leader::handle_answer(const Answer& answer) {
  std::visit(
      [this](const auto& one) {
        if (connected_.contains(one.from)) process_answer(one);
      },
      answer);
  return take_actions();
}

Leader::Actions Leader::allow_steps_to(Round step) {
  allowed_ = step;
  issue_verdict();
  return take_actions();
}

// A member's Ready ends the membership. A newcomer's does not, so as not to break the running all-reduce.
void Leader::process_answer(const Ready& ready) {
  if (!ready_.try_emplace(ready.from, ready).second) return;
  awaited_.erase(ready.from);
  if (members_.contains(ready.from)) {
    record_suspect(ready.from, ready.suspect);
    end_membership();
  }
  form_membership();
}

void Leader::process_answer(const Vote& vote) {
  if (!members_.contains(vote.from) || vote.number != number_ || vote.step != state_.step + 1) return;
  votes_[vote.from] = vote.checksum;
  issue_verdict();
}

void Leader::remove_peer(ClientId client) {
  connected_.erase(client);
  ready_.erase(client);
  const bool was_member = members_.erase(client) > 0;
  if (awaited_.erase(client) > 0 || was_member) {  // blame the earlier failures on this loss
    failures_ = 0;
    blamed_.clear();
  }
  if (was_member) end_membership();
}

// Blames both ends of a broken link, so that the peer common to all failures collects the most blame.
void Leader::record_suspect(ClientId witness, std::optional<ClientId> suspect) {
  constexpr int kOfWitness = 3, kOfSuspect = 4;
  ++failures_;
  blamed_[witness] += kOfWitness;
  if (suspect && *suspect != witness && members_.contains(*suspect)) blamed_[*suspect] += kOfSuspect;
}

void Leader::end_membership() {
  votes_.clear();
  for (const ClientId member : std::exchange(members_, {})) {
    if (ready_.contains(member)) continue;
    awaited_.insert(member);
    actions_.emplace_back(Send{member, CallForReady{}});
  }
}

void Leader::issue_verdict() {
  if (members_.empty() || votes_.size() < members_.size() || state_.step >= allowed_) return;
  std::map<std::uint64_t, std::size_t> holders;
  for (const auto& [member, checksum] : votes_) ++holders[checksum];
  if (holders.size() > 1) {
    const auto rarest =
        std::ranges::min_element(votes_, {}, [&](const auto& vote) { return holders.at(vote.second); });
    record_suspect(rarest->first, std::nullopt);
    return end_membership();
  }
  state_ = state_.next(holders.begin()->first);
  failures_ = 0;
  blamed_.clear();
  votes_.clear();
  if (quorum_.memberships.size() > 1) quorum_.memberships = {members_};
  const bool is_last = !ready_.empty();
  for (const ClientId member : members_)
    actions_.emplace_back(Send{member, Verdict{number_, state_, is_last}});
  if (is_last) awaited_ = std::exchange(members_, {});
}

void Leader::form_membership() {
  if (!members_.empty() || !awaited_.empty()) return;
  if (failures_ >= kAttempts) expel_most_blamed();
  missing_.clear();
  if (ready_.size() < min_members_) return;
  const Ready* const founder = has_state_ ? nullptr : newest_ready();
  const std::optional<StateId> state = has_state_ ? state_ : state_to_continue_from(founder);
  // A member that missed the last verdict (`in_doubt`) has the state too: it kept the sum, and will apply it.
  const auto has_it = [&](const auto& entry) {
    return state && (entry.second.state == state || entry.second.in_doubt == state);
  };
  const auto first = std::ranges::find_if(ready_, has_it);
  if (first == ready_.end()) {
    if (quorum_.has_empty_membership()) expel_members_of_ended_group();
    actions_.emplace_back(StateIsLost{});
    return;
  }
  if (!has_majority(founder != nullptr ? founder->quorum : quorum_)) return;
  if (founder != nullptr) quorum_ = founder->quorum;
  set_first_state(*state);
  Membership formed{
      {0, {first->first}, {first->second.address}}, state_, !std::ranges::all_of(ready_, has_it)};
  for (const auto& [client, ready] : ready_) {
    number_ = std::max(number_, ready.number);
    members_.insert(client);
    if (client == first->first) continue;
    formed.group.members.push_back(client);
    formed.group.addresses.push_back(ready.address);
  }
  formed.group.number = ++number_;
  if (majority_ != MajorityRule::always) quorum_ = {};
  if (majority_ != MajorityRule::never) quorum_.memberships.insert(members_);
  formed.quorum = quorum_;
  ready_.clear();
  for (const ClientId member : members_) actions_.emplace_back(Send{member, formed});
}

// A restarted peer has forgotten its memberships, in which an absent peer may have finished the run. So under
// a new leader it has no vote, and helps to form a group only if no member is absent.
bool Leader::has_majority(const Quorum& quorum) {
  if (has_state_ && majority_ != MajorityRule::always) return true;
  Quorum::Ids voters, present;
  for (const auto& [client, ready] : ready_) {
    present.insert(client);
    if (has_state_ || ready.number > 0) voters.insert(client);
  }
  missing_ = quorum.missing_members(voters, present);
  return missing_.empty();
}

// Expels former members of a group that has ended. They, and the leader's host, would wait forever.
void Leader::expel_members_of_ended_group() {
  for (const auto& [client, ready] : std::map(ready_)) {
    if (ready.number == 0) continue;
    remove_peer(client);
    actions_.emplace_back(Expel{client, "the other members have gone on without it, and have all left"});
  }
}

// Expels the most blamed peer. A peer without the state goes first: the others have summed without it.
void Leader::expel_most_blamed() {
  const auto guilt = [&](const auto& entry) {
    const auto found = ready_.find(entry.first);
    return std::pair(found != ready_.end() && found->second.state != state_, entry.second);
  };
  const ClientId worst = std::ranges::max_element(blamed_, {}, guilt)->first;
  failures_ = 0;
  blamed_.clear();
  if (!connected_.contains(worst)) return;
  remove_peer(worst);
  actions_.emplace_back(Expel{worst, "all-reduces with it failed " + std::to_string(kAttempts) +
                                         " times in a row; can the peers reach each other's client.listen?"});
}

// Returns the Ready with the newest state. Compares steps first, since failed memberships may have higher
// numbers than a later leader's. A server's peers may have gone back to a checkpoint, so for them the
// membership's number comes first.
const Ready* Leader::newest_ready() const {
  const Ready* found = nullptr;
  const auto age = [this](const Ready& ready) {
    const bool by_steps = majority_ != MajorityRule::never && ready.number > 0;
    return std::tuple(by_steps ? ready.state->step : -1, by_steps && ready.in_doubt, ready.number,
                      ready.state->step);
  };
  for (const auto& [client, ready] : ready_) {
    if (ready.state && (found == nullptr || age(ready) > age(*found))) found = &ready;
  }
  return found;
}

// Returns the state to continue from. An earlier leader's verdict may have reached only absent members, so
// the last sum counts if all present members voted for it and heard no verdict (`in_doubt`). If any did not
// vote, there cannot have been a verdict.
std::optional<StateId> Leader::state_to_continue_from(const Ready* newest) const {
  if (newest == nullptr) return std::nullopt;
  const auto agrees = [&](const auto& entry) {
    const Ready& other = entry.second;
    const auto has_it = [&](const Quorum::Ids& members) { return members.contains(other.from); };
    const bool has_moved_on = other.number > newest->number && other.state == newest->state &&
                              std::ranges::all_of(newest->quorum.memberships, has_it);
    const bool was_member =
        has_moved_on || (other.number == newest->number && other.quorum == newest->quorum);
    return !was_member || other.in_doubt == newest->in_doubt;
  };
  const bool counts =
      newest->in_doubt && newest->in_doubt->step <= allowed_ && std::ranges::all_of(ready_, agrees);
  return counts ? newest->in_doubt : newest->state;
}

}  // namespace gossamer::membership
