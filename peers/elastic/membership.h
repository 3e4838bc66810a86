#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "comms/collectives/link_source.h"
#include "comms/frame.h"
#include "core/options.h"
#include "peers/elastic/quorum.h"

// The messages between the members of an elastic all-reduce and their leader (docs/internals/memberships.md).
// They are control messages (comms/messages/control_message.h); `from` is the frame's client.
namespace gossamer::membership {

// Returns topology.min_peers; 0 if an all-reduce needs every peer.
std::int64_t min_peers(const Options& options);
bool is_address(const std::string& text);

// Limits for peers with their own loops. "Terms" are lines of "NAME = VALUE" that must be equal at all peers.
inline constexpr std::int64_t kMostLoopPeers = 65'536;
inline constexpr std::uint64_t kMostTermsBytes = std::uint64_t{16} << 20U;
inline constexpr std::uint64_t kMostMessageBytes = kMostTermsBytes + 64;

// Names the state that members share. Equal ids mean equal first states and equal sums since then.
struct StateId {
  Round step = 0;
  std::uint64_t hash = 0;

  bool operator==(const StateId&) const = default;
  // Returns the id of the state after a sum with this checksum.
  StateId next(std::uint64_t checksum) const noexcept {
    return {step + 1, hash * 0x9E3779B97F4A7C15 + checksum};
  }
  void serialize(auto& archive) { archive(step, hash); }
};

// A peer's message that it has dropped its link, and listens at a new address.
struct Ready {
  ClientId from = 0;
  std::string address;
  std::optional<StateId> state{};     // the peer's state; not set for a newcomer
  std::uint64_t number = 0;           // the number of the last membership that had this state
  std::optional<ClientId> suspect{};  // the peer that it blames, if its link broke
  std::optional<StateId> in_doubt{};  // the next state, if its connection broke between vote and verdict
  Quorum quorum{};                    // the Quorum that the peer had together with `state`

  void serialize(auto& archive) { archive(address, state, number, suspect, in_doubt, quorum); }
};
// A member's message that it holds the complete sum of a step.
struct Vote {
  ClientId from = 0;
  std::uint64_t number = 0;
  Round step = 0;
  std::uint64_t checksum = 0;
  std::int64_t seniority = 0;  // the number of sums that a peer with its own loop has taken part in
  std::string terms{};         // such a peer's terms for this step

  void serialize(auto& archive) { archive(number, step, checksum, seniority, terms); }
};
// A peer's answer to a LoopMeeting's welcome, and the rendezvous's only source of the group's settings.
struct Introduction {
  ClientId from = 0;
  std::int64_t population = 0;     // data.clients
  std::int64_t min_peers = 0;      // 1 or more
  std::int64_t start_clients = 0;  // peers needed to start; 0: all
  bool is_running = false;         // the peer has been a member, maybe at an earlier rendezvous
  std::string terms;               // text that all peers must agree on; includes the four numeric fields
  bool needs_majority = false;     // every membership needs a majority, not only a new leader's first
  double stuck_timeout_s = 0;      // 0: never

  void serialize(auto& archive) {
    archive(population, min_peers, start_clients, is_running, terms, needs_majority, stuck_timeout_s);
  }
};
// Tells a LoopMeeting that the peer's loop has been blocked for a second, or is no longer blocked.
struct LoopBlocked {
  ClientId from = 0;
  bool waits = false;

  void serialize(auto& archive) { archive(waits); }
};
// Reports the end of a state transfer: from a member, of its own part; from a LoopMeeting, of all members'.
struct StateCopied {
  ClientId from = 0;
  std::uint64_t number = 0;

  void serialize(auto& archive) { archive(number); }
};
using Answer = std::variant<Ready, Vote, Introduction, LoopBlocked, StateCopied>;

// Ends a membership, and asks for Ready. A sum without a verdict does not count.
struct CallForReady {
  void serialize(auto& /*archive*/) {}
};
// Announces a new group. Its first member holds the state; the others follow in the order of their ids.
struct Membership {
  LinkGroup group;
  StateId state;
  bool copies = false;  // a member lacks the state, so the first one sends it
  Quorum quorum{};      // the quorum that applies until this membership's first verdict

  void serialize(auto& archive) {
    archive(group.number, group.members, group.addresses, state, copies, quorum);
  }
};
// The leader's decision that a sum counts, and leads to this state.
struct Verdict {
  std::uint64_t number = 0;
  StateId state;
  bool is_last = false;  // also acts as a CallForReady, since a newcomer waits

  void serialize(auto& archive) { archive(number, state, is_last); }
};
// The new Quorum after a member has left. Only peers with `state` adopt it, so that outdated peers cannot
// form a majority.
struct ShrunkQuorum {
  StateId state;
  Quorum quorum;

  void serialize(auto& archive) { archive(state, quorum); }
};
// A warning for the peer's log.
struct Warning {
  std::string text;

  void serialize(auto& archive) { archive(text); }
};
using Order = std::variant<CallForReady, Membership, Verdict, ShrunkQuorum, Warning, StateCopied>;

Frame encode(std::uint64_t run_id, const Answer& answer);
Frame encode(std::uint64_t run_id, ClientId to, const Order& order);
// Decode untrusted frames. Both return `malformed` for an invalid one.
Result<Answer> decode_answer(const Frame& frame);
Result<Order> decode_order(const Frame& frame);

}  // namespace gossamer::membership
