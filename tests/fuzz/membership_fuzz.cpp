// A leader of memberships and a member that hear anything in any order. The leader's orders can be read, and
// no membership is too small.
#include <array>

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
    if (send->to == 0) member.heard(order.value());
  }
}

void do_duty(Member& member, Rank suspect) {
  using Duty = Member::Duty;
  const Duty duty = member.duty();
  if (duty == Duty::listen) member.listening("here");
  if (duty == Duty::connect) suspect > 2 ? member.broke(suspect) : member.connected();
  if (duty == Duty::copy) member.copied();
  if (duty == Duty::sum) member.summed(0);
  if (duty == Duty::apply) member.applied();
}

}  // namespace

// An item: kind, client, round, sequence, elements and weight, samples, length of the payload; the payload.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  constexpr std::array kTypes{FrameType::linked, FrameType::ready, FrameType::cancel, FrameType::roster,
                              FrameType::order};
  Leader leader(kLeast, {0, 1});
  Member member(0);
  for (std::span rest(data, size); rest.size() >= kItemBytes;) {
    const auto item = rest.first(kItemBytes);
    const auto payload = rest.subspan(kItemBytes, std::min<std::size_t>(item[6], rest.size() - kItemBytes));
    rest = rest.subspan(kItemBytes + payload.size());
    const ClientId client = item[1] % 4;
    const std::size_t kind = item[0] % (kTypes.size() + 2);
    if (kind >= kTypes.size()) {
      check(kind == kTypes.size() ? leader.came(client) : leader.lost(client), member);
      continue;
    }
    const auto bytes = std::as_bytes(payload);
    const Frame frame = make_frame({.type = kTypes[kind],
                                    .round = item[2] == 255 ? INT64_MAX : item[2] % 4,
                                    .client = client,
                                    .sequence = item[3] == 255 ? UINT64_MAX : item[3] % 4U,
                                    .weight = static_cast<double>(item[4] % 3),
                                    .samples = item[5] == 255 ? INT64_MAX : item[5] % 6,
                                    .elements = item[4] / 128U},
                                   SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end())));
    if (const auto answer = decode_answer(frame)) check(leader.heard(answer.value()), member);
    if (const auto order = decode_order(frame)) member.heard(order.value());
    do_duty(member, item[5] % 4);
  }
  return 0;
}
