// The parts between a driver and its clients: events, actions, local work and saved states.
#include "server/driver/remote_states.h"
#include "tests/server/driver_parts.h"

namespace gossamer {
namespace {

SendModel work_for(std::vector<ClientId> clients, Round round = 1) {
  return {round, std::move(clients), update_of(0, 0, {1, 2}).content, std::nullopt};
}

// Client 0 answers, and client 1 fails.
LocalClients local_pair(std::vector<ClientId>& trained_on) {
  return {{0, 1},
          [](const Parcel& model) -> Result<Parcel> {
            if (model.header().client == 1) return Fault{FaultKind::failed, "no data"};
            return encode_update_parcel(0, update_of(0, model.header().round, {1, 1}));
          },
          [&trained_on](const FrameHeader& model) { trained_on.push_back(model.client); }};
}

TEST(ClientEvents, FramesBecomeEvents) {
  const TemporaryFolder folder;
  DriverParts server(folder);
  server.connect(5, 0);
  const auto says = [&](const Frame& frame) { return names_of(server.events->take(frame)); };
  EXPECT_EQ(names_of(server.events->join(0)), "joined 0");
  EXPECT_EQ(says(encode_update(0, update_of(0, 1, {1, 1}))), "arrived 0");
  EXPECT_EQ(says(encode_signal(FrameType::ready, 0, 0)), "ready 0");
  EXPECT_EQ(says(encode_saved(0, 0, 1)), "");
  EXPECT_EQ(says(encode_finish(0, 0, "says the client", true)), "");
  EXPECT_EQ(says(encode_text(FrameType::leave, 0, 0, "tired")), "left 0");
  EXPECT_FALSE(server.connections.has(0));
  EXPECT_EQ(server.board.status().clients.at(0).last_word, "tired");
  EXPECT_EQ(server.summary().faults.at(0).reason, "left: tired");
}

TEST(ClientEvents, AnExpelledClientIsToldBeforeItIsRemoved) {
  const TemporaryFolder folder;
  DriverParts server(folder);
  server.connect(5, 0);
  EXPECT_EQ(names_of(server.events->take(encode_update(0, update_of(0, 3, {1, 1}, 1e39)))), "left 0");
  ASSERT_EQ(server.transport.count(FrameType::rejected, 5), 1);
  EXPECT_TRUE(is_out(server.transport.sent.back().frame));
  EXPECT_FALSE(server.connections.has(0));
  EXPECT_EQ(server.summary().faults.at(0).round, 3);
}

TEST(ClientActions, AHeldUpdateIsAskedForOnceInPlaceOfTheModel) {
  const TemporaryFolder folder;
  DriverParts server(folder);
  server.connect(5, 0);
  server.connect(6, 1);
  server.actions->note_held_update(0, 1);
  server.actions->note_held_update(1, 7);
  server.actions->send(work_for({0, 1}));
  server.actions->send(work_for({0}));
  EXPECT_EQ(server.transport.count(FrameType::repeat, 5), 1);
  EXPECT_EQ(server.transport.count(FrameType::model, 5), 1);
  EXPECT_EQ(server.transport.count(FrameType::model, 6), 1);
  server.actions->refuse({1, 1, "too large"});
  EXPECT_FALSE(is_out(server.transport.sent.back().frame));
  EXPECT_EQ(server.transport.count(FrameType::rejected, 6), 1);
}

TEST(LocalQueue, AnswersComeBeforeTrainingThatNobodyWaitsFor) {
  const TemporaryFolder folder;
  std::vector<ClientId> trained_on;
  DriverParts server(folder, {}, local_pair(trained_on));
  server.actions->send(work_for({0, 1}));
  std::vector<std::string> told;
  while (server.local.has_work()) told.push_back(names_of(server.events->take(server.local.work())));
  EXPECT_THAT(told, ::testing::ElementsAre("arrived 0", "left 1", "ready 0"));
  EXPECT_THAT(trained_on, ::testing::ElementsAre(0));
}

TEST(LocalQueue, OnlyTheAbandonedRoundIsCalledOff) {
  const TemporaryFolder folder;
  std::vector<ClientId> trained_on;
  DriverParts server(folder, {}, local_pair(trained_on));
  server.actions->send(work_for({0}, 2));
  server.actions->call_off({1, {0}});
  EXPECT_TRUE(server.local.has_work());
  server.actions->call_off({2, {0}});
  EXPECT_FALSE(server.local.has_work());
}

TEST(RemoteStates, OtherFramesWaitInOrderWhileRanksSave) {
  const TemporaryFolder folder;
  DriverParts server(folder);
  server.connect(5, 0);
  server.connect(6, 1);
  RemoteStates states(server.options, server.transport, nullptr, server.connections, {});
  server.transport.inbox = {Message{5, encode_saved(0, 0, 3)},
                            Message{5, encode_signal(FrameType::ready, 0, 0)},
                            Fault{FaultKind::disconnected, "gone", 6}, Message{5, encode_saved(0, 0, 4)},
                            Message{5, encode_text(FrameType::leave, 0, 0, "")}};
  states.save(4);
  for (const Rank rank : {5, 6}) EXPECT_EQ(server.transport.count(FrameType::show, rank), 1);
  EXPECT_EQ(server.transport.inbox.size(), 1U);
  EXPECT_EQ(states.receive({}).value().frame.header.type, FrameType::ready);
  EXPECT_EQ(states.receive({}).fault().peer, 6);
  EXPECT_EQ(states.receive({}).value().frame.header.type, FrameType::leave);
}

TEST(RemoteStates, RanksThatStartTogetherResumeFromTheFirstVersion) {
  const TemporaryFolder folder;
  DriverParts server(folder);
  server.connect(5, 0);
  const auto welcomed_at = [&](RemoteStates::Origin origin) {
    RemoteStates(server.options, server.transport, nullptr, server.connections, std::move(origin))
        .welcome(0, 9);
    return server.transport.sent.back().frame.header.round;
  };
  EXPECT_EQ(welcomed_at({4, "", false}), 9);
  EXPECT_EQ(welcomed_at({4, "", true}), 4);
  EXPECT_EQ(welcomed_at({4, "/shared", false}), 4);
}

}  // namespace
}  // namespace gossamer
