// The meeting point of data-parallel peers that say anything, and a newcomer that is sent any state.
#include <cstring>

#include "core/error.h"
#include "core/logging.h"
#include "engine/settings/configuration.h"
#include "peers/data_parallel/loop_meeting.h"
#include "peers/data_parallel/loop_replica.h"
#include "tests/comms/scripted_transport.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;

const Options& plain() {
  static const Options options = (set_up_logging(-2), Options(full_schema()));
  return options;
}

// An item: kind, peer, three small numbers, and the length of the terms; the terms.
void meet(std::span<const std::uint8_t> rest) {
  constexpr std::size_t kItemBytes = 6;
  static const Hello hello = loop_hello(plain());
  ScriptedTransport transport;
  transport.on_send = [](const Frame& frame) {
    if (frame.header.type == FrameType::membership) require(membership::decode_order(frame).ok());
  };
  LoopMeeting meeting(plain(), transport, std::chrono::seconds(200));
  LoopMeeting::Clock::time_point now{};
  while (rest.size() >= kItemBytes) {
    const auto item = rest.first(kItemBytes);
    const auto text = rest.subspan(kItemBytes, std::min<std::size_t>(item[5] % 16, rest.size() - kItemBytes));
    rest = rest.subspan(kItemBytes + text.size());
    const std::string terms(text.begin(), text.end());
    const ClientId peer = item[1] % 3;
    const auto rank = static_cast<Rank>(item[1] % 6 + 1);
    const std::uint8_t a = item[2] % 4, b = item[3] % 4, c = item[4] % 4;
    const auto say = [&](const Frame& frame) { meeting.handle_received(Message{rank, frame}, now); };
    switch (item[0] % 6) {
      case 0:
        say(encode_hello(0, peer, hello, item[4] / 128U));
        say(membership::encode(
            0, membership::Introduction{peer, a, b, c, item[2] > 127, terms, item[3] > 127, item[3] / 4.0}));
        break;
      case 1:
        say(membership::encode(0, membership::Ready{peer,
                                                    "there",
                                                    membership::StateId{a, item[3] / 128U},
                                                    c,
                                                    {},
                                                    {},
                                                    {{{peer, b}, {item[2] / 64}}}}));
        say(membership::encode(0, membership::LoopBlocked{peer, item[4] > 127}));
        break;
      case 2:
        say(membership::encode(0, membership::Vote{peer, a, b, item[3] / 128U, c, terms}));
        break;
      case 3: {
        Frame any = encode_text(FrameType::leave, 0, peer, terms);
        any.header.type = static_cast<FrameType>(item[2] % static_cast<int>(kLastFrameType) + 1);
        say(any);
        break;
      }
      default:
        now += std::chrono::seconds(item[2]);
        meeting.handle_received(Fault{static_cast<FaultKind>(b), "a fault", rank}, now);
    }
  }
}

void adopt(std::span<const std::uint8_t> bytes, bool is_local) {
  Options options = plain();
  options.set("algorithm.name", is_local ? "diloco" : "sync_sgd");
  options.set("server.optimizer", "momentum");
  float weight = 1;
  std::int8_t count = 0;
  TensorSpec counter{"n", {}, 0, 1, TensorRole::buffer};
  counter.type = TensorType::i8;
  const LoopReplica::Model declared{
      {{"w", {}, 0, 1, TensorRole::parameter}, counter}, "", {{"w", 0}, {"n", 1}}, {&weight, &count}};
  const std::vector<void*>& model = declared.data;
  LoopReplica replica(options, is_local, declared);
  FloatBuffer state(bytes.size() / sizeof(float));
  if (!state.empty()) std::memcpy(state.data(), bytes.data(), state.size() * sizeof(float));
  try {
    const auto of_loop = replica.loop_bytes_in_state(state);
    replica.adopt(state, model.data());
    require(replica.pack(model.data(), of_loop).size() == state.size());
  } catch (const RunError&) {
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::span rest(data + 1, size - 1);
  data[0] < 192 ? meet(rest) : adopt(rest, data[0] % 2 == 1);
  return 0;
}
