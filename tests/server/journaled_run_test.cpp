#include "server/driver/journaled_run.h"

#include "tests/server/driver_parts.h"

namespace gossamer {
namespace {

template <class Kind>
Kind first_action(const Actions& actions) {
  for (const Action& action : actions) {
    if (const auto* found = std::get_if<Kind>(&action)) return *found;
  }
  throw std::logic_error("no such action");
}

void begin_round(DriverParts& server) {
  server.take_up();
  server.run->tell(Joined{0});
  ASSERT_TRUE(server.run->begin_work(first_action<SendModel>(server.run->tell(Joined{1}))));
}

Commit finish_round(DriverParts& server) {
  server.run->tell(Arrived{update_of(0, 1, {1, 1})});
  return first_action<Commit>(server.run->tell(Arrived{update_of(1, 1, {3, 3})}));
}

TEST(JournaledRun, GoesOnInsideARoundWithItsClockAtRest) {
  const TemporaryFolder folder;
  const DriverParts::Keys keys{{"cohort.deadline_s", "1000"}};
  {
    DriverParts killed(folder, keys);
    begin_round(killed);
    killed.run->tell(Arrived{update_of(0, 1, {1, 1})});
  }
  DriverParts server(folder, keys);
  EXPECT_TRUE(server.take_up().empty());
  EXPECT_TRUE(server.run->has_begun());
  EXPECT_EQ(server.coordinator->progress().arrived, 1);
  const Seconds then = server.clock.now();
  EXPECT_EQ(server.clock.now(), then);
  server.clock.restart(5000);
  EXPECT_EQ(server.clock.take_passed_deadline(), 1);
}

TEST(JournaledRun, ForgetsClientsThatOnlyWaitedInTheLobby) {
  const TemporaryFolder folder;
  {
    DriverParts killed(folder);
    killed.take_up();
    killed.run->tell(Joined{0});
  }
  DriverParts server(folder);
  server.take_up();
  EXPECT_FALSE(server.run->has_begun());
  EXPECT_TRUE(server.coordinator->present().empty());
}

TEST(JournaledRun, RepeatsACommitUnlessTheKeeperHasFinishedIt) {
  const TemporaryFolder folder;
  {
    DriverParts killed(folder);
    begin_round(killed);
    killed.on_evaluation = [] { throw std::runtime_error("killed"); };
    EXPECT_THROW(killed.run->record(finish_round(killed)), std::runtime_error);
  }
  {
    DriverParts again(folder);
    EXPECT_EQ(first_action<SendModel>(again.run->record(first_action<Commit>(again.take_up()))).round, 2);
  }
  DriverParts server(folder);
  EXPECT_TRUE(server.take_up().empty());
  EXPECT_THAT(server.coordinator->model()->values, ::testing::ElementsAre(3, 4));
  server.run->give_up();
  EXPECT_FALSE(std::filesystem::exists(server.keeper.folder().journal()));
}

TEST(JournaledRun, CountsControlBytesOnceAndEndsTheDeadlineWithItsRound) {
  const TemporaryFolder folder;
  DriverParts server(folder, {{"cohort.deadline_s", "1000"}});
  begin_round(server);
  const Traffic sent{.control_bytes = 7};
  server.run->count_control(sent, Message{1, encode_signal(FrameType::ready, 0, 0)});
  server.run->count_control(sent, Message{1, encode_update(0, update_of(0, 1, {1, 1}))});
  server.run->count_control(sent, Fault{FaultKind::timeout, ""});
  server.run->record(finish_round(server));
  EXPECT_EQ(server.summary().bytes_control, 7 + kFrameHeaderBytes);
  server.clock.restart(5000);
  EXPECT_FALSE(server.clock.take_passed_deadline());
}

TEST(RunClock, ADeadlinePassesOnceUnlessItIsRenewed) {
  RunClock clock;
  clock.pause();
  clock.restart(10);
  clock.restart(5);
  EXPECT_EQ(clock.now(), 10);
  clock.set_deadline(3, 10);
  const auto wake = clock.wake(std::chrono::hours(1));
  EXPECT_LE(wake, RunClock::Clock::now());
  clock.renew_deadline(2);
  EXPECT_FALSE(clock.take_passed_deadline());
  clock.restart(12);
  EXPECT_EQ(clock.take_passed_deadline(), 3);
  EXPECT_FALSE(clock.take_passed_deadline());
}

}  // namespace
}  // namespace gossamer
