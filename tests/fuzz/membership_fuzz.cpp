// A leader of memberships and a member that hear anything in any order. The leader's orders can be read, and
// no membership is too small.
#include <algorithm>

#include "peers/elastic/leader.h"
#include "peers/elastic/member.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;
using namespace gossamer::membership;

constexpr std::size_t kLeast = 2, kItemBytes = 7;

void check(const Leader::Actions& actions, Member& member) {
  for (const Leader::Action& action : actions) {
    const auto* send = std::get_if<Leader::Send>(&action);
    if (send == nullptr) continue;
    const auto order = decode_order(encode(0, send->to, send->order));
    require(order.ok());
    if (const auto* formed = std::get_if<Membership>(&order.value()))
      require(formed->group.members.size() >= kLeast);
    if (send->to == 0) member.handle_order(order.value());
  }
}

void do_duty(Member& member, Rank suspect) {
  using Duty = Member::Duty;
  const Duty duty = member.duty();
  if (duty == Duty::listen) member.on_listening("here");
  if (duty == Duty::connect) suspect > 2 ? member.report_broken_link(suspect) : member.on_connected();
  if (duty == Duty::copy) member.on_copied();
  if (duty == Duty::sum) member.on_summed(0);
  if (duty == Duty::apply) member.on_applied();
}

// Small numbers, so that messages fit together, and now and then the largest.
Frame frame_of(std::span<const std::uint8_t> item, std::span<const std::uint8_t> payload) {
  const ClientId client = item[1] % 4, other = item[5] == 255 ? INT64_MAX : item[5] % 6;
  const StateId state{item[2] == 255 ? INT64_MAX - 1 : item[2] % 4, item[4] / 128U};
  const std::uint64_t number = item[3] == 255 ? UINT64_MAX : item[3] % 4U;
  const int flags = item[4] % 3;
  const std::string text(payload.begin(), payload.end());
  switch (item[0] % 8) {
    case 0: {
      Ready ready{client, text, std::nullopt, number, other};
      if (flags > 0) ready.state = state;
      if (flags > 1) ready.in_doubt = state.next(0);
      ready.quorum.memberships = {{client, other}, {item[3] / 4 % 4}};
      return encode(0, ready);
    }
    case 1:
      return encode(0, Vote{client, number, state.step, state.hash});
    case 2:
      return flags == 0 ? encode(0, client, CallForReady{})
                        : encode(0, client, ShrunkQuorum{state, {{{client, other}}}});
    case 3:
      return encode(0, client, Membership{{number, {other, client}, {text, text}}, state, flags > 0});
    case 4:
      return encode(0, client, Verdict{number, state, flags > 0});
    default: {
      const auto bytes = std::as_bytes(payload);
      return make_frame({.type = FrameType::membership, .client = client},
                        SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end())));
    }
  }
}

}  // namespace

// An item: kind, client, step, number, hash and flags, another client, length of the payload; the payload.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Leader leader(kLeast, {0, 1}, static_cast<MajorityRule>(size % 3));
  Member member(0);
  for (std::span rest(data, size); rest.size() >= kItemBytes;) {
    const auto item = rest.first(kItemBytes);
    const auto payload = rest.subspan(kItemBytes, std::min<std::size_t>(item[6], rest.size() - kItemBytes));
    rest = rest.subspan(kItemBytes + payload.size());
    const ClientId client = item[1] % 4;
    if (const int kind = item[0] % 8; kind > 5) {
      check(kind == 6       ? leader.add_peer(client)
            : item[2] < 128 ? leader.peer_lost(client)
                            : leader.peer_left(client),
            member);
      continue;
    }
    const Frame frame = frame_of(item, payload);
    if (const auto answer = decode_answer(frame)) check(leader.handle_answer(answer.value()), member);
    if (const auto order = decode_order(frame)) member.handle_order(order.value());
    do_duty(member, item[5] % 4);
  }
  return 0;
}
