#include "peers/elastic/membership.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/overloaded.h"

namespace gossamer::membership {
namespace {

// Steps and numbers are counted on from those that arrive.
constexpr std::uint64_t kLargestCount = std::uint64_t{1} << 62U;
constexpr double kWeightInDoubt = 2;

Frame stamped(Frame frame, std::uint64_t number, const StateId& mark, bool flag = false) {
  frame.header.sequence = number;
  frame.header.round = mark.step;
  frame.header.elements = mark.hash;
  frame.header.weight = flag ? 1 : 0;
  return frame;
}

StateId mark_of(const FrameHeader& header) { return {header.round, header.elements}; }

bool has_counts(const FrameHeader& header) {
  return header.sequence < kLargestCount && static_cast<std::uint64_t>(header.round) < kLargestCount;
}

Frame encode_membership(std::uint64_t run_id, ClientId to, const Membership& formed) {
  const LinkGroup& group = formed.group;
  std::vector<std::string> by_id(static_cast<std::size_t>(std::ranges::max(group.members)) + 1);
  for (std::size_t rank = 0; rank < group.members.size(); ++rank)
    by_id[static_cast<std::size_t>(group.members[rank])] = group.addresses[rank];
  Frame frame = stamped(encode_roster(run_id, to, by_id), group.number, formed.state, formed.copies);
  frame.header.samples = group.members.front();
  return frame;
}

Result<Order> decode_membership(const Frame& frame) {
  const auto roster = decode_roster(frame);
  if (!roster) return roster.fault();
  const std::vector<std::string>& by_id = roster.value();
  const FrameHeader& header = frame.header;
  const auto is_member = [&](ClientId id) {
    return id >= 0 && id < std::ssize(by_id) && !by_id[static_cast<std::size_t>(id)].empty();
  };
  if (header.sequence == 0) return malformed("a membership without a number");
  if (!is_member(header.samples) || !is_member(header.client))
    return malformed("a membership without its first member or its receiver");
  Membership formed{{header.sequence, {header.samples}, {}}, mark_of(header), header.weight > 0};
  for (ClientId id = 0; id < std::ssize(by_id); ++id) {
    if (id != header.samples && is_member(id)) formed.group.members.push_back(id);
  }
  for (const ClientId id : formed.group.members)
    formed.group.addresses.push_back(by_id[static_cast<std::size_t>(id)]);
  return Order{std::move(formed)};
}

}  // namespace

std::int64_t min_peers(const Options& options) {
  return options.schema().find("topology.min_peers") != nullptr ? options.integer("topology.min_peers") : 0;
}

Frame encode(std::uint64_t run_id, const Answer& answer) {
  if (const auto* vote = std::get_if<Vote>(&answer)) {
    return stamped(encode_signal(FrameType::ready, run_id, vote->from), vote->number,
                   {vote->step, vote->checksum});
  }
  const auto& ready = std::get<Ready>(answer);
  const FrameHeader header{.type = FrameType::linked,
                           .run_id = run_id,
                           .client = ready.from,
                           .samples = ready.suspect ? *ready.suspect + 1 : 0};
  std::string text = ready.address;
  if (ready.in_doubt)
    text.append(reinterpret_cast<const char*>(&ready.in_doubt->hash), sizeof(StateId::hash));
  const auto bytes = std::as_bytes(std::span(text));
  Frame frame = stamped(make_frame(header, SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))),
                        ready.number, ready.state.value_or(StateId{}), ready.state.has_value());
  if (ready.in_doubt) frame.header.weight = kWeightInDoubt;
  return frame;
}

Frame encode(std::uint64_t run_id, ClientId to, const Order& order) {
  return std::visit(Overloaded{
                        [&](const Call&) { return encode_signal(FrameType::cancel, run_id, to); },
                        [&](const Membership& formed) { return encode_membership(run_id, to, formed); },
                        [&](const Verdict& verdict) {
                          const FrameHeader header{.type = FrameType::order, .run_id = run_id, .client = to};
                          return stamped(make_frame(header, {}), verdict.number, verdict.state,
                                         verdict.is_last);
                        },
                    },
                    order);
}

bool is_answer(FrameType type) noexcept { return type == FrameType::linked || type == FrameType::ready; }

bool is_order(FrameType type) noexcept {
  return type == FrameType::cancel || type == FrameType::roster || type == FrameType::order;
}

Result<Answer> decode_answer(const Frame& frame) {
  const FrameHeader& header = frame.header;
  if (!is_answer(header.type)) return unexpected(header.type);
  if (!has_counts(header)) return malformed("a step or a membership's number out of range");
  if (header.type == FrameType::ready)
    return Answer{Vote{header.client, header.sequence, header.round, header.elements}};
  auto text = frame.payload.bytes;
  std::optional<StateId> in_doubt;
  if (header.weight == kWeightInDoubt && text.size() >= sizeof(StateId::hash)) {
    StateId next{header.round + 1};
    std::memcpy(&next.hash, text.last(sizeof next.hash).data(), sizeof next.hash);
    text = text.first(text.size() - sizeof next.hash);
    in_doubt = next;
  }
  const auto is_printable = [](std::byte c) { return c > std::byte{' '} && c < std::byte{0x7F}; };
  if (text.empty() || text.size() > kMaxAddressBytes || !std::ranges::all_of(text, is_printable))
    return malformed("an invalid address");
  Ready ready{header.client, {reinterpret_cast<const char*>(text.data()), text.size()}};
  ready.number = header.sequence;
  ready.in_doubt = in_doubt;
  if (header.weight > 0) ready.state = mark_of(header);
  if (header.samples > 0) ready.suspect = header.samples - 1;
  return Answer{std::move(ready)};
}

Result<Order> decode_order(const Frame& frame) {
  const FrameHeader& header = frame.header;
  if (!is_order(header.type)) return unexpected(header.type);
  if (!has_counts(header)) return malformed("a step or a membership's number out of range");
  if (header.type == FrameType::cancel) return Order{Call{}};
  if (header.type == FrameType::roster) return decode_membership(frame);
  return Order{Verdict{header.sequence, mark_of(header), header.weight > 0}};
}

}  // namespace gossamer::membership
