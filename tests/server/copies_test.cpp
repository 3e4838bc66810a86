// Shards with copies that are killed, and connections that break, at every kind of frame.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <stdexcept>

#include "engine/settings/configuration.h"
#include "tests/core/temporary_folder.h"
#include "tests/server/copies_fleet.h"

namespace gossamer::copies {
namespace {

using ::testing::Each;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::IsSubsetOf;
using ::testing::Pair;

constexpr int kCut = -1;  // in place of a victim

// GOSSAMER_CHAOS_SEEDS asks for more.
std::uint64_t seeds(std::uint64_t usual) {
  const char* const given = std::getenv("GOSSAMER_CHAOS_SEEDS");
  return given != nullptr ? std::strtoull(given, nullptr, 10) : usual;
}

bool strike(Fleet& fleet, int victim) {
  if (victim == kCut) return fleet.cut();
  if (!fleet.can_lose(victim)) return false;
  fleet.kill(victim);
  return true;
}

// Up to six times, at any frame, also while the last victim is away.
void strike_at_random(Fleet& fleet, std::uint64_t shards = 3) {
  fleet.watch = [&fleet, shards, left = 6](const std::string&) mutable {
    if (left > 0 && fleet.below(50) == 0 && strike(fleet, static_cast<int>(fleet.below(shards + 1)) - 1))
      --left;
  };
}

// Kills the shard at the first frame after so many trainings.
void kill_after(Fleet& fleet, std::vector<std::pair<std::size_t, int>> plan) {
  fleet.watch = [&fleet, plan = std::move(plan), next = std::size_t{0}](const std::string&) mutable {
    if (next < plan.size() && fleet.trainings.size() >= plan[next].first) fleet.kill(plan[next++].second);
  };
}

// Whole numbers that do not depend on the model, so that any order of sums is exact.
float whole_step(ClientId client, Round round, std::size_t index, float) {
  return static_cast<float>(4 * ((client + 1) * round + static_cast<Round>(index)));
}

std::vector<float> sum_of_whole_steps(Round rounds = Fleet::kRounds) {
  std::vector<float> model(Fleet::kFloats, 1);
  for (std::size_t i = 0; i < model.size(); ++i) {
    for (ClientId client = 0; client < Fleet::kClients; ++client) {
      for (Round round = 1; round <= rounds; ++round) model[i] += whole_step(client, round, i, 0) / 4;
    }
  }
  return model;
}

class Copies : public ::testing::Test {
 protected:
  // In memory if possible, since each run waits for its disk dozens of times.
  Copies()
      : top_((std::filesystem::exists("/dev/shm") ? "/dev/shm/" : ::testing::TempDir()) +
             "gossamer_copies_XXXXXX") {
    if (mkdtemp(top_.data()) == nullptr) throw std::runtime_error("cannot make " + top_);
  }
  ~Copies() override { std::filesystem::remove_all(top_); }

  Fleet::Outcome undisturbed(const Keys& keys = {}) { return Fleet(folder(), keys, 0).run(); }
  std::filesystem::path folder() const { return top_ + "/run"; }

  // Nobody has trained twice, so no update was lost.
  static void expect_same(Fleet& fleet, const Fleet::Outcome& expected) {
    const Fleet::Outcome outcome = fleet.run();
    EXPECT_EQ(outcome.error, "");
    EXPECT_EQ(outcome.model, expected.model);
    EXPECT_EQ(outcome.best, expected.best);
    EXPECT_THAT(fleet.trainings, Each(Pair(::testing::_, 1)));
  }

 private:
  std::string top_;
};

TEST_F(Copies, GiveTheMeanAndCostTheFurtherPartsOnceMore) {
  Fleet fleet(folder(), {}, 1);
  fleet.step = whole_step;
  const Fleet::Outcome outcome = fleet.run();
  EXPECT_EQ(outcome.model, sum_of_whole_steps());
  constexpr std::uint64_t kUpdates = std::uint64_t{Fleet::kClients} * Fleet::kRounds;
  constexpr std::uint64_t kPart = kFrameHeaderBytes + Fleet::kFloats / 3 * sizeof(float);
  EXPECT_EQ(outcome.bytes_up, kUpdates * 3 * kPart);
  EXPECT_EQ(outcome.bytes_down, kUpdates * 3 * kPart);
  EXPECT_GT(outcome.bytes_control, kUpdates * 2 * kPart);
}

TEST_F(Copies, SurviveEachLossAtEachKindOfFrame) {
  const Keys keys{{"server.optimizer", "adam"}};
  const Fleet::Outcome expected = undisturbed(keys);
  // A first loss brings the frames with which a shard takes up its ranges.
  const auto lose_shard_1 = [](Fleet& fleet) {
    if (fleet.kills == 0 && fleet.trainings.size() > Fleet::kClients) fleet.kill(1);
    return fleet.kills > 0;
  };
  std::set<std::string> kinds;
  Fleet scout(folder(), keys, 0);
  scout.watch = [&](const std::string& kind) {
    if (lose_shard_1(scout)) kinds.insert(kind);
  };
  expect_same(scout, expected);
  ASSERT_GE(kinds.size(), 20U);

  const auto strikes = [&](const std::string& kind, int victim, std::uint64_t seed) {
    SCOPED_TRACE(kind + ", victim " + std::to_string(victim) + ", seed " + std::to_string(seed));
    Fleet fleet(folder(), keys, seed);
    bool is_done = false;
    fleet.watch = [&](const std::string& seen) {
      if (lose_shard_1(fleet) && !is_done && seen == kind) is_done = strike(fleet, victim);
    };
    expect_same(fleet, expected);
    return is_done;
  };
  std::uint64_t seed = 0;
  std::map<int, std::set<std::string>> spared;
  for (const std::string& kind : kinds) {
    for (const int victim : {0, 1, 2, kCut}) {
      // Another seed may lack this kind of frame; the scout's has it.
      if (!strikes(kind, victim, ++seed) && !strikes(kind, victim, 0)) spared[victim].insert(kind);
    }
  }
  EXPECT_THAT(spared[0], IsEmpty());
  EXPECT_THAT(spared[1], IsEmpty());
  // Until shard 1 has taken up its ranges, shard 2 has the only copy. A cut at shard 0 would lose a client.
  EXPECT_THAT(spared[2], IsSubsetOf({"shard hello first", "first welcome shard", "shard registration first",
                                     "first order 3 shard", "first order 5 shard", "shard state first",
                                     "first state shard", "first order 4 shard"}));
  EXPECT_THAT(spared[kCut], IsSubsetOf({"first order 5 shard", "shard state first", "first roster client",
                                        "first model client", "client update first"}));
}

TEST_F(Copies, GiveTheUndisturbedModelInLockstep) {
  int kills = 0, snapshots = 0;
  for (const Keys& keys : std::vector<Keys>{
           {{"server.optimizer", "momentum"}, {"server.checkpoint_every", "1"}},
           {{"server.shards", "5"}, {"run.eval_every", "2"}},
           {{"cohort.fraction", "0.5"}, {"server.optimizer", "yogi"}},
           {{"compression.up", "top_k"}, {"compression.down", "one_bit"}, {"compression.min_size", "1"}},
           {{"compression.down", "powersgd"},
            {"compression.powersgd.rank", "1"},
            {"compression.min_size", "1"},
            {"server.checkpoint_every", "100"}}}) {
    const Fleet::Outcome expected = undisturbed(keys);
    for (std::uint64_t seed = 1; seed <= seeds(5) && !HasFailure(); ++seed) {
      SCOPED_TRACE(::testing::PrintToString(keys) + ", seed " + std::to_string(seed));
      Fleet fleet(folder(), keys, seed);
      strike_at_random(fleet, keys.contains("server.shards") ? 5 : 3);
      expect_same(fleet, expected);
      kills += fleet.kills;
      snapshots += fleet.snapshots;
    }
  }
  EXPECT_GT(kills, 50);
  EXPECT_GT(snapshots, 50);
}

TEST_F(Copies, CountEachUpdateOnceUnderSsp) {
  for (std::uint64_t seed = 1; seed <= seeds(10) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet(folder(), {{"sync.mode", "ssp"}}, seed);
    fleet.step = whole_step;
    strike_at_random(fleet);
    EXPECT_EQ(fleet.run().model, sum_of_whole_steps());
    EXPECT_THAT(fleet.trainings, Each(Pair(::testing::_, 1)));
  }
}

// All ranges get the same numbers, and range 0 has no copy: the others must end as it does.
TEST_F(Copies, KeepAllRangesInStepWithoutLockstep) {
  for (const Keys& keys : std::vector<Keys>{
           {{"sync.mode", "async"}, {"sync.correction", "delay_compensation"}},
           {{"sync.mode", "async"}, {"sync.pull", "on_request"}, {"algorithm.name", "easgd"}},
           {{"sync.mode", "async"}, {"compression.up", "adacomp"}, {"compression.min_size", "1"}},
           {{"sync.mode", "buffered"}, {"sync.buffer", "3"}, {"server.optimizer", "adam"}}}) {
    for (std::uint64_t seed = 1; seed <= seeds(5) && !HasFailure(); ++seed) {
      SCOPED_TRACE(::testing::PrintToString(keys) + ", seed " + std::to_string(seed));
      Fleet fleet(folder(), keys, seed);
      fleet.step = [step = fleet.step](ClientId client, Round round, std::size_t index, float model) {
        return step(client, round, index % (Fleet::kFloats / 3), model);
      };
      strike_at_random(fleet);
      const Fleet::Outcome outcome = fleet.run();
      ASSERT_EQ(outcome.error, "");
      const auto range = [&](std::ptrdiff_t number) {
        const auto begin = outcome.model.begin() + number * std::ssize(outcome.model) / 3;
        return std::vector(begin, begin + std::ssize(outcome.model) / 3);
      };
      EXPECT_NE(range(0), std::vector<float>(Fleet::kFloats / 3, 1));
      EXPECT_EQ(range(1), range(0));
      EXPECT_EQ(range(2), range(0));
      EXPECT_THAT(fleet.trainings, Each(Pair(::testing::_, 1)));
    }
  }
}

TEST_F(Copies, ShardZeroComesBackWhileAnotherStaysAway) {
  const Fleet::Outcome expected = undisturbed();
  Fleet fleet(folder(), {}, 1);
  kill_after(fleet, {{6, 2}, {14, 0}});
  fleet.watch = [&fleet, kill = fleet.watch](const std::string& kind) {
    kill(kind);
    if (fleet.kills > 0) fleet.stay_dead = {2};
  };
  expect_same(fleet, expected);
  EXPECT_EQ(fleet.kills, 2);
}

TEST_F(Copies, ShardZeroDiesAtTheEndAndGoesOnWithMoreRounds) {
  for (const char* every : {"3", "4"}) {
    const Keys keys{{"server.checkpoint_every", every}, {"server.optimizer", "adam"}};
    Keys longer = keys;
    longer["run.rounds"] = "8";
    const Fleet::Outcome expected = undisturbed(longer);
    Fleet fleet(folder(), keys, 1);
    fleet.dies_at_end = true;
    fleet.after_kill = longer;
    expect_same(fleet, expected);
    EXPECT_EQ(fleet.kills, 1);
  }
}

// The replay gives a seventh round to clients that had waited for the end. The next checkpoint asks the
// shards for the base model of each, also of one that is not back yet.
TEST_F(Copies, ShardZeroGoesOnWithMoreRoundsUnderSsp) {
  for (std::uint64_t seed = 1; seed <= seeds(5) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Fleet fleet(folder(), {{"sync.mode", "ssp"}, {"server.checkpoint_every", "2"}}, seed);
    fleet.step = whole_step;
    fleet.after_kill = {{"run.rounds", "8"}};
    fleet.sleeper = 0;
    kill_after(fleet, {{Fleet::kClients * Fleet::kRounds, 0}});
    const Fleet::Outcome outcome = fleet.run();
    EXPECT_EQ(outcome.error, "");
    EXPECT_EQ(outcome.model, sum_of_whole_steps(8));
  }
}

TEST_F(Copies, ShardZeroRefusesAnEndThatTheOthersHavePassed) {
  const Keys shorter{{"run.rounds", "5"}};
  const Fleet::Outcome expected = undisturbed(shorter);
  Fleet fleet(folder(), {}, 1);
  fleet.after_kill = shorter;
  fleet.watch = [&](const std::string& kind) {
    const bool evaluates_last_round = kind == "first order 2 shard" &&
                                      std::ssize(fleet.trainings) == Round{Fleet::kClients} * Fleet::kRounds;
    if (evaluates_last_round && fleet.kills == 0) fleet.kill(0);
  };
  EXPECT_THAT(message_of<FileError>([&] { fleet.run(); }), HasSubstr("beyond run.rounds"));
  EXPECT_EQ(Fleet(folder(), {{"run.rounds", "5"}, {"run.resume", "true"}}, 2).run().model, expected.model);
}

// Round 2 reaches the target and has a checkpoint.
TEST_F(Copies, ARunThatHasReachedItsTargetTrainsNoMore) {
  const Keys keys{{"run.target_accuracy", "0.8"}, {"server.checkpoint_every", "2"}};
  const Fleet::Outcome expected = undisturbed(keys);
  Fleet fleet(folder(), keys, 1);
  fleet.dies_at_end = true;
  expect_same(fleet, expected);
  EXPECT_EQ(fleet.kills, 1);
  EXPECT_EQ(fleet.trainings.size(), 2U * Fleet::kClients);
}

TEST_F(Copies, TheLossOfBothEndsTheRunWhichResumesAtItsCheckpoint) {
  const Fleet::Outcome expected = undisturbed();
  Fleet fleet(folder(), {}, 1);
  kill_after(fleet, {{22, 1}, {22, 2}});
  const std::string error = fleet.run().error;
  EXPECT_THAT(error,
              HasSubstr("both replicas of range 1 of the model are lost: shard 1 (its connection ended)"));
  EXPECT_THAT(error, HasSubstr("run.resume"));

  const Fleet::Outcome resumed = Fleet(folder(), {{"run.resume", "true"}}, 2).run();
  EXPECT_THAT(resumed.evaluated, ::testing::ElementsAre(5, 6));
  EXPECT_EQ(resumed.model, expected.model);
}

TEST_F(Copies, AnUpdateIsRefusedIfItsHoldersHaveDifferentParts) {
  Fleet fleet(folder(), {}, 1);
  fleet.step = [](ClientId, Round, std::size_t, float) { return 1.0F; };
  fleet.tamper = [](int shard, Frame& part) {
    if (shard == 2 && part.header.client == 0 && part.header.round == 3)
      part = make_frame(part.header, SharedBytes::of(ByteBuffer(part.payload.size(), std::byte{0})));
  };
  kill_after(fleet, {{14, 0}});  // the replay has to refuse it too
  const Fleet::Outcome outcome = fleet.run();
  EXPECT_EQ(outcome.rejected, 1);
  EXPECT_THAT(outcome.model, Each(::testing::FloatEq(1 + Fleet::kRounds)));
}

TEST_F(Copies, AreRefusedByNameIfARangeWouldHaveNone) {
  const auto refusal = [&](const Keys& keys) {
    return message_of<ConfigError>([&] { Fleet(folder(), keys, 0); });
  };
  EXPECT_THAT(refusal({{"server.shards", "2"}}), HasSubstr("server.shards = 2 has too few; use at least 3"));
  EXPECT_THAT(refusal({{"server.journal", "false"}}), HasSubstr("use server.journal = true"));
  EXPECT_THAT(refusal({{"server.checkpoint_every", "0"}}),
              HasSubstr("server.checkpoint_every of at least 1"));
}

}  // namespace
}  // namespace gossamer::copies
