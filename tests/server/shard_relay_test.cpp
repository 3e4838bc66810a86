#include "server/shards/shard_relay.h"

#include "core/error.h"
#include "tests/server/driver_parts.h"

namespace gossamer {
namespace {

class Relayed : public ::testing::Test {
 protected:
  static constexpr Rank kShard = 9;

  Relayed() {
    relay_.take(server_.hello(kShard, id_of_shard(server_.options, 1)));
    server_.connect(5, 0);
  }
  std::string shard_says(Frame frame) {
    return names_of(relay_.take(Message{kShard, std::move(frame)}).value());
  }

  TemporaryFolder folder_;
  DriverParts server_{folder_,
                      {{"server.shards", "2"}},
                      {{1}, [](const Parcel& model) { return Result<Parcel>(model); }, {}}};
  ShardRelay& relay_ = *server_.relay;
};

TEST_F(Relayed, AClientJoinsWithItsLastLinkAndLeavesWithTheFirst) {
  EXPECT_EQ(names_of(relay_.link(0)), "");
  EXPECT_EQ(shard_says(encode_signal(FrameType::linked, 0, 0)), "joined 0");
  EXPECT_EQ(shard_says(encode_signal(FrameType::lost, 0, 0)), "left 0");
  EXPECT_EQ(shard_says(encode_signal(FrameType::lost, 0, 0)), "");
  relay_.unlink(0);
  EXPECT_EQ(shard_says(encode_signal(FrameType::linked, 0, 0)), "");
}

TEST_F(Relayed, AReadyWaitsForTheLastPartOfItsUpdate) {
  SendModel send{1, {0}, {}, std::nullopt};
  server_.shards->serve(send);
  EXPECT_EQ(names_of(relay_.add_own_part(update_of(0, 1, {5}))), "");
  EXPECT_EQ(names_of(relay_.request_model(0)), "");
  EXPECT_EQ(shard_says(encode_part(0, {0, 1, true, 0, 0, 7})), "") << "of another serving";
  EXPECT_EQ(shard_says(encode_part(0, {0, 1, true, 0, 0, 1})), "arrived 0, ready 0");
}

TEST_F(Relayed, TheLastAddressIntroducesEverybody) {
  relay_.link(0);
  EXPECT_EQ(server_.transport.count(FrameType::roster, 5), 0);
  shard_says(encode_text(FrameType::address, 0, 3, "tcp://there:1"));
  EXPECT_EQ(server_.transport.count(FrameType::roster, 5), 1);
  EXPECT_EQ(server_.transport.count(FrameType::hello, kShard), 1) << "for the local client";
}

TEST_F(Relayed, OnlyLocalClientsGetRangesOfAModel) {
  for (const ClientId client : {0, 1}) {
    const Frame range = encode_model(0, 1, client, 0, update_of(0, 0, {1}).content);
    server_.local.add(0, range);
    shard_says(range);
    EXPECT_EQ(server_.local.has_work(), client == 1);
  }
}

TEST_F(Relayed, LeavesClientsToOthersAndEndsWithAShard) {
  EXPECT_FALSE(relay_.take(server_.hello(6, 1)));
  EXPECT_FALSE(relay_.take(Fault{FaultKind::disconnected, "gone", 5}));
  EXPECT_EQ(shard_says(server_.hello(kShard, 0).frame), "") << "a client's id is no shard's";
  EXPECT_THROW(relay_.take(Fault{FaultKind::disconnected, "gone", kShard}), RunError);
}

}  // namespace
}  // namespace gossamer
