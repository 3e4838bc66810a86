#include "peers/coordinator/meeting_point.h"

#include <gmock/gmock.h>

#include <cmath>
#include <sstream>

#include "comms/codec.h"
#include "tests/comms/scripted_transport.h"
#include "tests/core/temporary_folder.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

TEST(MeetingPoint, HangsUpOnAFloodOfHellos) {
  const TemporaryFolder folder;
  const Options options =
      server_options({{"topology.name", "gossip"}, {"run.out", (folder / "run").string()}});
  PeerCoordinator coordinator(options, model_of({0}));
  const Hello hello{options.digest(), coordinator.model()->layout->fingerprint()};
  ScriptedTransport transport;
  for (int i = 0; i < 5000; ++i) transport.inbox.push_back(Message{1, encode_hello(0, 0, hello)});
  transport.inbox.push_back(Message{2, encode_hello(0, 1, hello)});
  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunKeeper keeper(options, RunFolder::create(options), "wall", progress);
  keeper.resume(coordinator);
  EXPECT_EQ(
      MeetingPoint(options, transport).run(coordinator, keeper, [&] { return transport.inbox.empty(); }),
      "signal");
  EXPECT_THAT(transport.disconnected, ::testing::ElementsAre(1));
  EXPECT_EQ(transport.count(FrameType::welcome, 2), 1);
}

TEST(MeetingPoint, TellsEverybodyIfItExpelsAPeer) {
  const auto state = [](ClientId client, float value) {
    return encode_state(0, client, 1, SharedFloats::of(FloatBuffer{value}));
  };
  for (const Frame& invalid : {state(0, NAN), encode_report(0, {{.round = 1, .samples = INT64_MAX}})}) {
    const TemporaryFolder folder;
    const Options options = server_options({{"topology.name", "gossip"},
                                            {"data.clients", "2"},
                                            {"run.rounds", "1"},
                                            {"server.evaluate", "never"},
                                            {"server.checkpoint_every", "0"},
                                            {"run.out", (folder / "run").string()}});
    PeerCoordinator coordinator(options, model_of({0}));
    ScriptedTransport transport;
    for (const Rank rank : {1, 2}) {
      const Hello hello{options.digest(), coordinator.model()->layout->fingerprint()};
      transport.inbox.emplace_back(Message{rank, encode_hello(0, rank - 1, hello)});
      transport.inbox.emplace_back(Message{rank, encode_text(FrameType::address, 0, rank - 1, "ipc://peer")});
    }
    transport.inbox.emplace_back(Message{1, invalid});
    transport.inbox.emplace_back(Message{2, encode_report(0, {{.client = 1, .round = 1}})});
    transport.inbox.emplace_back(Message{2, state(1, 5)});
    transport.inbox.emplace_back(Fault{FaultKind::disconnected, "ends a run that would hang", 1});
    std::ostringstream out;
    ProgressPrinter progress(out, ProgressStyle::quiet, 1);
    RunKeeper keeper(options, RunFolder::create(options), "wall", progress);
    keeper.resume(coordinator);
    EXPECT_EQ(MeetingPoint(options, transport).run(coordinator, keeper, [] { return false; }), "rounds");
    EXPECT_EQ(transport.count(FrameType::rejected, 1), 1);
    EXPECT_EQ(transport.count(FrameType::lost, 2), 1);
    EXPECT_THAT(coordinator.model()->values, ::testing::ElementsAre(5));
  }
}

}  // namespace
}  // namespace gossamer
