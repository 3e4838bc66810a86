#include "peers/elastic/membership.h"

#include <algorithm>
#include <cereal/types/set.hpp>
#include <limits>
#include <set>

#include "comms/messages/control_message.h"
#include "comms/peer_codec.h"

namespace gossamer::membership {
namespace {

// Returns whether a received membership number and step leave room to count on without overflow.
bool are_valid_counters(std::uint64_t number, Round step) {
  constexpr std::uint64_t kLargestCount = std::uint64_t{1} << 62U;
  return number < kLargestCount && static_cast<std::uint64_t>(step) < kLargestCount;
}

bool is_valid_peer_id(ClientId id) { return id >= 0 && id <= std::numeric_limits<Rank>::max(); }

bool has_valid_peer_ids(const Quorum& quorum) {
  return std::ranges::all_of(quorum.memberships,
                             [](const auto& ids) { return std::ranges::all_of(ids, is_valid_peer_id); });
}

// `peer` is the sender or the receiver.
bool is_valid(const Ready& ready, ClientId /*peer*/) {
  return is_address(ready.address) && are_valid_counters(ready.number, ready.state ? ready.state->step : 0) &&
         is_valid_peer_id(ready.suspect.value_or(0)) && has_valid_peer_ids(ready.quorum) &&
         (!ready.in_doubt || (ready.state && ready.in_doubt->step == ready.state->step + 1));
}

bool is_valid(const Vote& vote, ClientId /*peer*/) {
  return are_valid_counters(vote.number, vote.step) && vote.seniority >= 0;
}

bool is_valid(const Introduction& own, ClientId peer) {
  return own.population <= kMostLoopPeers && peer < own.population && own.min_peers >= 1 &&
         own.min_peers <= own.population && own.start_clients >= 0 && own.stuck_timeout_s >= 0;
}

bool is_valid(const LoopBlocked& /*waiting*/, ClientId /*peer*/) { return true; }
bool is_valid(const StateCopied& /*copied*/, ClientId /*peer*/) { return true; }

bool is_valid(const CallForReady& /*call*/, ClientId /*peer*/) { return true; }

bool is_valid(const Membership& formed, ClientId peer) {
  const LinkGroup& group = formed.group;
  const std::set<ClientId> ids(group.members.begin(), group.members.end());
  return group.number > 0 && are_valid_counters(group.number, formed.state.step) && ids.contains(peer) &&
         ids.size() == group.members.size() && std::ranges::all_of(ids, is_valid_peer_id) &&
         has_valid_peer_ids(formed.quorum) && group.addresses.size() == ids.size() &&
         std::ranges::all_of(group.addresses, is_address);
}

bool is_valid(const Verdict& verdict, ClientId /*peer*/) {
  return are_valid_counters(verdict.number, verdict.state.step);
}

bool is_valid(const ShrunkQuorum& shrunk, ClientId /*peer*/) { return has_valid_peer_ids(shrunk.quorum); }

bool is_valid(const Warning& /*warning*/, ClientId /*peer*/) { return true; }

template <class Kinds>
Result<Kinds> decode(const Frame& frame) {
  auto message = decode_control<Kinds>(frame, FrameType::membership, kMostMessageBytes);
  const auto is_in_range = [&](const auto& one) { return is_valid(one, frame.header.client); };
  if (message && !std::visit(is_in_range, message.value()))
    return malformed("a membership message with an invalid number, peer or address");
  return message;
}

}  // namespace

std::int64_t min_peers(const Options& options) {
  return options.schema().find("topology.min_peers") != nullptr ? options.integer("topology.min_peers") : 0;
}

bool is_address(const std::string& text) { return !text.empty() && fits_roster(text); }

Frame encode(std::uint64_t run_id, const Answer& answer) {
  const ClientId from = std::visit([](const auto& one) { return one.from; }, answer);
  return encode_control(FrameType::membership, run_id, from, answer);
}

Frame encode(std::uint64_t run_id, ClientId to, const Order& order) {
  return encode_control(FrameType::membership, run_id, to, order);
}

Result<Answer> decode_answer(const Frame& frame) {
  auto answer = decode<Answer>(frame);
  if (answer) std::visit([&](auto& one) { one.from = frame.header.client; }, answer.value());
  return answer;
}

Result<Order> decode_order(const Frame& frame) { return decode<Order>(frame); }

}  // namespace gossamer::membership
