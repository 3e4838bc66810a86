#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "comms/collectives/link_source.h"
#include "comms/frame.h"
#include "core/options.h"

// The messages between the members of an elastic all-reduce and their leader (docs/internals/memberships.md).
namespace gossamer::membership {

// topology.min_peers; 0 if a sum needs every peer.
std::int64_t min_peers(const Options& options);

// Names the state that members share. Equal ids mean equal first states and equal sums since then.
struct StateId {
  Round step = 0;
  std::uint64_t hash = 0;

  bool operator==(const StateId&) const = default;
  // After a sum with this checksum.
  StateId next(std::uint64_t checksum) const noexcept {
    return {step + 1, hash * 0x9E3779B97F4A7C15 + checksum};
  }
};

// The peer has no link, and listens at a new address.
struct Ready {
  ClientId from = 0;
  std::string address;
  std::optional<StateId> state{};     // not set: a newcomer
  std::uint64_t number = 0;           // of the last membership that had this state
  std::optional<ClientId> suspect{};  // set if its link broke
  std::optional<StateId> in_doubt{};  // the next state, if its connection broke between vote and verdict
};
// The member holds the complete sum of a step.
struct Vote {
  ClientId from = 0;
  std::uint64_t number = 0;
  Round step = 0;
  std::uint64_t checksum = 0;
};
using Answer = std::variant<Ready, Vote>;

// Ends a membership, and asks for Ready. A sum without a verdict does not count.
struct Call {};
// The first member holds the state. The others follow by their ids.
struct Membership {
  LinkGroup group;
  StateId state;
  bool copies = false;  // a member lacks the state, so the first one sends it
};
// The sum counts, and leads to this state.
struct Verdict {
  std::uint64_t number = 0;
  StateId state;
  bool is_last = false;  // a newcomer waits: also a Call
};
using Order = std::variant<Call, Membership, Verdict>;

Frame encode(std::uint64_t run_id, const Answer& answer);
Frame encode(std::uint64_t run_id, ClientId to, const Order& order);
bool is_answer(FrameType type) noexcept;
bool is_order(FrameType type) noexcept;
// Both trust nothing: `malformed`.
Result<Answer> decode_answer(const Frame& frame);
Result<Order> decode_order(const Frame& frame);

}  // namespace gossamer::membership
