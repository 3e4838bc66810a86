#include "server/shards/shard_registry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/error.h"
#include "server/copies/holder_process.h"
#include "server/copies/replicated_shards.h"
#include "server/shards/remote_shards.h"
#include "tests/comms/scripted_transport.h"
#include "tests/server/driver_parts.h"

namespace gossamer {
namespace {

// The parameter: whether shard 0 has copies.
class RegisteredShards : public ::testing::TestWithParam<bool> {
 protected:
  static constexpr Rank kRank = 9;

  template <class Kind>
  bool reports(const Result<Message>& received) {
    return std::holds_alternative<Kind>(registry_->take(received));
  }
  Message hello(Rank from) const {
    const Hello content{options_.digest(), initial_->layout->fingerprint(), 0, kProtocolVersion, 3};
    return {from, encode_hello(0, id_of_shard(options_, 1), content, 1)};
  }
  static Message registration(bool has_copies, const std::string& address = "tcp://there:1") {
    return {kRank, has_copies ? encode_copy_message(0, CopyRegistration{address, 5})
                              : encode_text(FrameType::address, 0, 0, address)};
  }
  void SetUp() override {
    registry_.emplace(options_, *initial_->layout, transport_, GetParam(), std::chrono::seconds(60));
    registry_->take(hello(kRank));
  }

  Options options_ = server_options({{"server.shards", "3"}});
  std::shared_ptr<const Parameters> initial_ = model_of({1, 2, 3, 4, 5, 6});
  ScriptedTransport transport_;
  std::optional<ShardRegistry> registry_;
};

TEST_P(RegisteredShards, JoinWithTheirAddress) {
  EXPECT_EQ(transport_.count(FrameType::welcome, kRank), 1);
  EXPECT_EQ(registry_->present(), 0U);
  EXPECT_TRUE(reports<ShardRegistry::Joined>(registration(GetParam())));
  EXPECT_EQ(registry_->present(), set_of_one_shard(1));
  EXPECT_EQ(registry_->log_position_of(1), GetParam() ? 5U : 0U);
  EXPECT_THAT(registry_->addresses(), ::testing::ElementsAre("", "tcp://there:1", ""));
  EXPECT_THAT(registry_->addresses(set_of_one_shard(2)), ::testing::ElementsAre("", "", ""));
  EXPECT_TRUE(reports<ShardRegistry::ShardFrame>(Message{kRank, encode_copy_message(0, CopyDone{})}));
  EXPECT_TRUE(reports<ShardRegistry::NotFromShard>(Message{kRank + 1, registration(GetParam()).frame}));
}

TEST_P(RegisteredShards, AreRefusedWithAnotherNumberOfReplicas) {
  EXPECT_EQ(reports<ShardRegistry::Lost>(registration(!GetParam())), GetParam());
  EXPECT_THAT(decode_text(transport_.sent.back().frame).value(), ::testing::HasSubstr("server.replicas"));
  EXPECT_EQ(transport_.count(FrameType::refuse, kRank), 1);
  EXPECT_EQ(registry_->present(), 0U);
}

TEST_P(RegisteredShards, AreRefusedWithAnInvalidAddress) {
  registry_->take(registration(GetParam(), std::string(300, 'a')));
  EXPECT_EQ(transport_.count(FrameType::refuse, kRank), 1);
  EXPECT_EQ(registry_->present(), 0U);
}

TEST_P(RegisteredShards, NeedAnAddressOnlyWithCopies) {
  EXPECT_EQ(reports<ShardRegistry::Joined>(registration(GetParam(), "")), !GetParam());
}

TEST_P(RegisteredShards, ComeAgainOnlyWithCopies) {
  EXPECT_TRUE(reports<ShardRegistry::Lost>(Fault{FaultKind::disconnected, "gone", kRank}));
  registry_->take(hello(kRank + 1));
  EXPECT_EQ(transport_.count(GetParam() ? FrameType::welcome : FrameType::refuse, kRank + 1), 1);
}

TEST_P(RegisteredShards, AreLostWithAFrameOnlyWithCopies) {
  EXPECT_EQ(reports<ShardRegistry::Lost>(Fault{FaultKind::malformed, "bad", kRank}), GetParam());
  EXPECT_EQ(transport_.disconnected.contains(kRank), GetParam());
}

TEST_P(RegisteredShards, HearOfAFailureUnlessToldOtherwise) {
  registry_.reset();
  EXPECT_TRUE(is_failure(transport_.sent.back().frame));
  SetUp();
  registry_->ended(std::nullopt);
  registry_.reset();
  EXPECT_EQ(transport_.count(FrameType::finish, kRank), 1);
}

INSTANTIATE_TEST_SUITE_P(Copies, RegisteredShards, ::testing::Bool());

// Its id counts from its own data.clients, so it is that of a client, or of nobody.
TEST(AShardWithAnotherNumberOfClients, IsRefusedWhileShardZeroWaitsForItsHolders) {
  const TemporaryFolder folder;
  DriverParts server(folder, {{"server.shards", "2"}, {"data.clients", "5"}});
  ScriptedTransport& transport = server.transport;
  transport.inbox.emplace_back(server.hello(7, 0));
  for (const Rank clients : {2, 100}) {
    Options other = server.options;
    other.set("data.clients", std::to_string(clients));
    const Hello hello{other.digest(), server.initial->layout->fingerprint(), 0, kProtocolVersion, 2};
    transport.inbox.emplace_back(Message{clients, encode_hello(0, id_of_shard(other, 1), hello)});
  }
  ReplicatedShards shards(server.options, *server.initial->layout, transport, {std::chrono::hours(1), {}});
  Journal journal(server.keeper.folder().journal(), server.options.digest(), 0, std::nullopt, 2);
  EXPECT_EQ(shards.run(journal, server.keeper, [&] { return transport.inbox.empty(); }, {}), "signal");
  EXPECT_EQ(transport.count(FrameType::refuse, 2), 1);
  ASSERT_EQ(transport.count(FrameType::refuse, 100), 1);
  EXPECT_THAT(decode_text(transport.sent.back().frame).value(), ::testing::HasSubstr("data.clients = 5"));
  EXPECT_EQ(transport.count(FrameType::refuse, 7), 0) << "a client that fits waits";
}

// A resumed shard 0 sends both with its welcome.
TEST(AHolder, RefusesTheOrdersAndSectionsOfAShardZeroWithoutCopies) {
  const Options options = server_options({{"server.shards", "3"}});
  const auto initial = model_of({1, 2, 3, 4, 5, 6});
  for (const Frame& frame : {encode_orders(0, {}), encode_section(0, {})}) {
    ScriptedTransport transport;
    transport.inbox = {Message{0, encode_text(FrameType::welcome, 0, id_of_shard(options, 1), "")},
                       Message{0, frame}};
    HolderProcess holder(options, *initial, 1, transport);
    EXPECT_THROW(
        holder.run("tcp://here:1", std::chrono::seconds(60), [&] { return transport.inbox.empty(); }),
        ConfigError);
  }
}

}  // namespace
}  // namespace gossamer
