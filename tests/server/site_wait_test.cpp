// cohort.wait_s.
#include "server/driver/site_wait.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "coordinator_support.h"
#include "server/lockstep_coordinator.h"

namespace gossamer {
namespace {

class ThreeOfFourNeeded : public ::testing::Test {
 protected:
  explicit ThreeOfFourNeeded(const char* wait_for = "needed")
      : options_(server_options({{"cohort.fraction", "1"},
                                 {"cohort.min_size", "3"},
                                 {"cohort.wait_s", "10"},
                                 {"cohort.wait_for", wait_for}})) {
    join_all(coordinator_);
  }

  // Tells the coordinator the events that pass, and returns them as words.
  std::string passed(std::vector<Event> events) {
    std::string words;
    for (Event& event : events) {
      words += std::holds_alternative<Joined>(event) ? " joined "
               : std::holds_alternative<Left>(event) ? " left "
                                                     : " answered ";
      words += std::to_string(client_of(event).value_or(-1));
      coordinator_.handle(std::move(event), 0);
    }
    return words;
  }
  std::string hear(Event event, Seconds now, bool is_final = false) {
    return passed(wait_.hear(std::move(event), coordinator_, now, is_final));
  }
  std::string due(Seconds now) { return passed(wait_.due(now)); }

 private:
  Options options_;
  LockstepCoordinator coordinator_{options_, model_of({0})};
  SiteWait wait_{options_, true};
};

TEST_F(ThreeOfFourNeeded, AnyClientThatMakesEnoughEndsTheWait) {
  EXPECT_EQ(hear(Left{0, "gone"}, 1), " left 0");
  EXPECT_EQ(hear(Left{1, "gone"}, 2), "");
  EXPECT_EQ(hear(Arrived{update_of(2, 1, {1})}, 3), "");
  EXPECT_EQ(hear(Joined{0}, 4), " joined 0 left 1 answered 2");
  EXPECT_EQ(due(100), "");
}

TEST_F(ThreeOfFourNeeded, TheTimeCountsFromTheFirstShortage) {
  hear(Left{0, "gone"}, 1);
  hear(Left{1, "gone"}, 2);
  EXPECT_EQ(hear(Arrived{update_of(2, 1, {1})}, 3), "");
  EXPECT_EQ(hear(Left{2, "gone"}, 8), "");
  EXPECT_EQ(hear(Joined{2}, 9), " joined 2") << "it is asked again, so its answer is forgotten";
  EXPECT_EQ(due(11.9), "");
  EXPECT_EQ(due(12), " left 1");
}

class EachOfFourAwaited : public ThreeOfFourNeeded {
 protected:
  EachOfFourAwaited() : ThreeOfFourNeeded("each") {}
};

TEST_F(EachOfFourAwaited, TheRunStandsStillUntilAllAreBackOrTheTimeIsOver) {
  EXPECT_EQ(hear(Left{0, "lost"}, 1), "");
  EXPECT_EQ(hear(Left{1, "lost"}, 2), "");
  EXPECT_EQ(hear(Arrived{update_of(2, 1, {1})}, 3), "");
  EXPECT_EQ(hear(Joined{0}, 4), " joined 0");
  EXPECT_EQ(hear(Joined{1}, 5), " joined 1 answered 2");
  EXPECT_EQ(hear(Left{3, "lost"}, 6), "");
  EXPECT_EQ(due(16), " left 3");
}

TEST_F(EachOfFourAwaited, NobodyWaitsForAClientThatHasSaidThatItLeaves) {
  EXPECT_EQ(hear(Left{0, "lost"}, 1), "");
  EXPECT_EQ(hear(Left{0, "leaves"}, 2, true), " left 0");
  EXPECT_EQ(hear(Left{1, "leaves"}, 3, true), " left 1");
}

}  // namespace
}  // namespace gossamer
