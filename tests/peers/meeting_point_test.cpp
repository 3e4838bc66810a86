#include "peers/meeting_point.h"

#include <gmock/gmock.h>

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

}  // namespace
}  // namespace gossamer
