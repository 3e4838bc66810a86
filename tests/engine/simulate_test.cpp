// gossamer_simulate(), through gossamer.h.
#include <gmock/gmock.h>

#include <algorithm>
#include <deque>
#include <map>
#include <numeric>
#include <span>
#include <thread>
#include <utility>

#include "tests/core/temporary_folder.h"
#include "tests/engine/simulated_loop.h"

namespace gossamer::testing {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;
using Reaction = TestLoop::Reaction;

Settings operator+(Settings first, const Settings& more) {
  first.insert(first.end(), more.begin(), more.end());
  return first;
}

Settings private_at(const std::string& placement) {
  return {"privacy.mechanism=gaussian", "privacy.placement=" + placement, "privacy.clip_norm=1",
          "privacy.noise_multiplier=0.5", "privacy.insecure_seed=7"};
}

// Reacts to the first request to train in this round or a later one, and answers all others.
std::function<Reaction(const Asked&)> once_in(std::int64_t round, Reaction reaction) {
  return [=, is_done = false](const Asked& asked) mutable {
    if (asked.task != GOSSAMER_TRAIN || asked.round < round) return Reaction::answer;
    return std::exchange(is_done, true) ? Reaction::answer : reaction;
  };
}

class LoopSimulation : public ::testing::Test {
 protected:
  LoopSimulation() { gossamer_set_log(nullptr, nullptr); }

  Settings in(const std::string& name) const {
    return {"run.out=" + (folder_ / name).string(), "run.rounds=6"};
  }
  TestLoop finished(const std::string& name, const Settings& settings, TestLoop loop = {}) const {
    EXPECT_EQ(loop.simulate(in(name) + settings), GOSSAMER_OK) << loop.ended_by;
    return loop;
  }
  std::string refusal(const Settings& settings, TestLoop loop = {}) const {
    EXPECT_EQ(loop.simulate(in("refused") + settings), GOSSAMER_ERROR_CONFIG);
    return loop.ended_by;
  }

  const Settings everybody_{"cohort.fraction=1"};

 private:
  const TemporaryFolder folder_;
};

TEST_F(LoopSimulation, ARoundMakesTheMeanOfTheLoopsModelsWeightedByExamples) {
  const TestLoop loop = finished("run", everybody_ + Settings{"run.rounds=1"});
  ASSERT_EQ(loop.answered.size(), 9U);
  const auto all = static_cast<float>(std::reduce(loop.examples.begin(), loop.examples.end()));
  Weights mean{};
  for (const Asked& asked : std::span(loop.answered).first(8)) {
    Weights own{};
    TestLoop::step(asked, own);
    const auto weight = static_cast<float>(loop.examples.at(static_cast<std::size_t>(asked.client))) / all;
    for (std::size_t i = 0; i < own.size(); ++i) mean[i] += weight * own[i];
  }
  EXPECT_THAT(loop.model, ::testing::Pointwise(::testing::FloatNear(1e-6F), mean));
  EXPECT_EQ(loop.ended_by, "rounds");
  ASSERT_EQ(loop.records.size(), 1U);
  EXPECT_EQ(loop.records[0].at("test_accuracy"), 0.5);
  EXPECT_EQ(loop.records[0].at("metrics").at("client"), 3.5);
  EXPECT_EQ(loop.records[0].at("clock"), "virtual");
  EXPECT_TRUE(std::filesystem::exists(loop.folder / "model.safetensors"));
}

TEST_F(LoopSimulation, AClientFindsItsOwnLastStateAlsoInAFileAndInItsEvaluation) {
  const TestLoop loop = finished(
      "run", {"cohort.size=3", "server.evaluate=clients", "run.client_state_mb=0.00002", "run.rounds=12"});
  std::map<std::int64_t, std::string> states;
  for (const Asked& asked : loop.answered) {
    EXPECT_EQ(asked.state, states[asked.client]);
    if (asked.task == GOSSAMER_TRAIN) states[asked.client] += std::to_string(asked.round) + ' ';
  }
  EXPECT_EQ(loop.answered.size(), 12U * (3 + 8));
  EXPECT_NEAR(loop.records.back().at("test_accuracy"), 0.35, 1e-9);
  EXPECT_GT(loop.summary().at("spilled_mb"), 0);
}

TEST_F(LoopSimulation, NamedMetricsCountAsBytesAndTakeNoTime) {
  TestLoop silent;
  silent.sends_metrics = false;
  const auto without = finished("without", everybody_, silent).records.back();
  const auto with = finished("with", everybody_).records.back();
  EXPECT_GT(with.at("bytes_up"), without.at("bytes_up"));
  EXPECT_EQ(with.at("time_s"), without.at("time_s"));
}

TEST_F(LoopSimulation, NamedMetricsAreRecordedInEveryTopology) {
  for (const std::string topology : {"tree", "ring", "gossip"}) {
    const TestLoop loop = finished(topology, everybody_ + Settings{"topology.name=" + topology});
    EXPECT_EQ(loop.records.back().at("metrics").at("client"), 3.5) << topology;
  }
}

// Late clients work on two rounds, and there are more clients than open requests.
TEST_F(LoopSimulation, TheStateOfALateClientDoesNotDependOnTheThreads) {
  TestLoop many;
  many.examples.resize(150);
  std::iota(many.examples.begin(), many.examples.end(), 10);
  const Settings late =
      everybody_ + Settings{"cohort.deadline_s=0.25", "sync.late=finish", "devices.jitter=0.5"};
  const TestLoop one = finished("one", late + Settings{"run.threads=1"}, many);
  EXPECT_GT(one.records.back().at("dropped"), 0);
  EXPECT_EQ(finished("all", late + Settings{"run.threads=1000"}, many).model_sha256(), one.model_sha256());
}

TEST_F(LoopSimulation, AFailedClientIsOutAndTheOthersGoOn) {
  TestLoop loop;
  loop.react = [](const Asked& asked) {
    return asked.client == 3 && asked.round == 2 ? Reaction::fail : Reaction::answer;
  };
  loop = finished("run", everybody_, loop);
  ASSERT_EQ(loop.records.size(), 6U);
  for (const auto& record : loop.records) EXPECT_EQ(record.at("clients"), record.at("round") == 1 ? 8 : 7);
  EXPECT_THAT(loop.summary().dump(), HasSubstr("client 3, round 2: no data"));
}

TEST_F(LoopSimulation, TheRunFailsIfAllClientsDo) {
  TestLoop loop;
  loop.react = [](const Asked& asked) { return asked.client >= 0 ? Reaction::fail : Reaction::answer; };
  EXPECT_EQ(loop.simulate(in("run") + everybody_), GOSSAMER_ERROR_RUN);
  EXPECT_THAT(loop.ended_by, HasSubstr("no data"));
}

TEST_F(LoopSimulation, APrivateRunHidesAFailureAndNamesStoredStates) {
  TestLoop loop;
  loop.react = once_in(2, Reaction::fail);
  const Settings settings = everybody_ + private_at("client");
  const TestLoop stateful = finished("stateful", settings, loop);
  EXPECT_EQ(stateful.records.back().at("clients"), 8);
  EXPECT_THAT(stateful.summary().dump(), ::testing::Not(HasSubstr("no data")));
  EXPECT_TRUE(stateful.summary().at("not_covered").contains("states"));
  const TestLoop unsaved = finished("unsaved", settings + Settings{"server.checkpoint_every=0"});
  EXPECT_FALSE(unsaved.summary().at("not_covered").contains("states"));
}

TEST_F(LoopSimulation, WithoutStatesAStopNeedsNoFurtherAnswer) {
  TestLoop loop;
  loop.keeps_state = false;
  TestLoop stopped = loop;
  stopped.react = once_in(4, Reaction::stop_and_hang);
  stopped = finished("parts", everybody_, stopped);
  EXPECT_EQ(stopped.ended_by, "signal");
  const TestLoop resumed = finished("parts", everybody_ + Settings{"run.resume=true"}, loop);
  EXPECT_EQ(resumed.records.front().at("round"), 4);
  EXPECT_EQ(resumed.model_sha256(), finished("whole", everybody_, loop).model_sha256());
}

TEST_F(LoopSimulation, AStopDuringTheClientsEvaluationLosesNoRecord) {
  const Settings settings = everybody_ + Settings{"server.evaluate=clients"};
  TestLoop loop;
  loop.keeps_state = false;
  TestLoop stopped = loop;
  stopped.react = [](const Asked& asked) {
    return asked.task == GOSSAMER_EVALUATE && asked.round == 3 ? Reaction::stop : Reaction::answer;
  };
  stopped = finished("parts", settings, stopped);
  const TestLoop resumed = finished("parts", settings + Settings{"run.resume=true"}, loop);
  EXPECT_EQ(stopped.records.size() + resumed.records.size(), 6U);
  EXPECT_EQ(resumed.model_sha256(), finished("whole", settings, loop).model_sha256());
}

TEST_F(LoopSimulation, ACloseInsideARoundLeavesTheLastRegularCheckpoint) {
  const Settings settings = everybody_ + Settings{"server.checkpoint_every=2"};
  TestLoop closed;
  closed.react = [](const Asked& asked) {
    return asked.round == 4 && asked.client == 7 ? Reaction::close : Reaction::answer;
  };
  closed = finished("parts", settings, closed);
  EXPECT_EQ(closed.summary().at("stopped_by"), "signal");
  EXPECT_EQ(finished("parts", settings + Settings{"run.resume=true"}).model_sha256(),
            finished("whole", settings).model_sha256());
}

TEST_F(LoopSimulation, FalseClaimsAndWrongExamplesAreRefusedByName) {
  for (const std::string setting :
       {"algorithm.name=scaffold", "privacy.setup_noise=2", "sync.pull=on_request", "run.seeds=2",
        "model.name=cnn", "data.partition=shards", "data.clients=9", "topology.name=mpi_allreduce"}) {
    std::string named = setting;
    EXPECT_THAT(refusal({setting}), StartsWith(named.replace(named.find('='), 1, " = ") + ": "));
  }
  TestLoop loop;
  loop.flags = 0;
  EXPECT_THAT(refusal({"server.evaluate=clients"}, loop), StartsWith("server.evaluate = clients: "));
  loop.examples[2] = -1;
  EXPECT_THAT(refusal({}, loop), StartsWith("examples[2] = -1: "));
}

struct Features {
  std::string name;
  Settings settings;
  bool resumes_exactly = true;
};
std::string name_of_features(const ::testing::TestParamInfo<Features>& info) { return info.param.name; }
void PrintTo(const Features& features, std::ostream* out) { *out << features.name; }  // NOLINT: GoogleTest's

class SimulatedFeatures : public LoopSimulation, public ::testing::WithParamInterface<Features> {};

TEST_P(SimulatedFeatures, GiveOneModelInAnyOrderAndAfterAStop) {
  const Settings settings = GetParam().settings + Settings{"run.rounds=40", "server.checkpoint_every=100"};
  const TestLoop whole = finished("whole", settings + Settings{"run.threads=1"});
  EXPECT_NE(whole.model, Weights{});
  TestLoop backwards;
  backwards.order = TestLoop::Order::newest;
  backwards = finished("backwards", settings + Settings{"run.threads=5"}, backwards);
  EXPECT_EQ(backwards.model_sha256(), whole.model_sha256());
  EXPECT_EQ(backwards.summary().at("bytes_up"), whole.summary().at("bytes_up"));

  TestLoop stopped;
  stopped.react = once_in(2, Reaction::stop);
  stopped = finished("parts", settings, stopped);
  EXPECT_EQ(stopped.ended_by, "signal");
  const TestLoop resumed = finished("parts", settings + Settings{"run.resume=true"});
  EXPECT_EQ(resumed.records.front().at("round"), stopped.records.size() + 1);
  if (GetParam().resumes_exactly) {
    EXPECT_EQ(resumed.model_sha256(), whole.model_sha256());
  }
}

INSTANTIATE_TEST_SUITE_P(
    All, SimulatedFeatures,
    ::testing::Values(
        Features{"residuals", {"cohort.size=4", "compression.up=one_bit", "compression.min_size=1"}},
        Features{"differences", {"cohort.size=4", "compression.down=top_k", "compression.min_size=1"}},
        Features{"shards", {"cohort.size=4", "server.shards=3", "compression.down=fp16"}},
        Features{"median", {"cohort.size=5", "server.aggregator=median", "server.evaluate=clients"}},
        Features{"backups", {"cohort.size=4", "sync.backup_workers=2", "devices.dropout=0.1"}},
        Features{"energy", {"cohort.size=4", "energy.modelled=true", "network.server_mbps=5"}},
        Features{"central", Settings{"cohort.size=4"} + private_at("central")},
        Features{"async", {"algorithm.name=fedasync", "cohort.size=4", "devices.jitter=0.3"}},
        Features{"buffered", {"algorithm.name=fedbuff", "cohort.size=6", "sync.buffer=3"}},
        Features{"ssp", {"sync.mode=ssp", "cohort.fraction=1"}},
        Features{"diloco", {"algorithm.name=diloco"}},
        Features{"tree", {"topology.name=tree", "cohort.fraction=1", "topology.tree.rounds=2"}},
        Features{"ring", {"topology.name=ring", "compression.up=top_k", "compression.min_size=1"}},
        Features{"private_ring", Settings{"topology.name=ring"} + private_at("client")},
        Features{"gossip", {"topology.name=gossip", "topology.gossip.overlap=true"}},
        Features{"free_gossip", {"topology.name=gossip", "sync.mode=async"}, false}),
    name_of_features);

class ServedFeatures : public SimulatedFeatures {};

TEST_P(ServedFeatures, GiveTheModelOfAServerWithRealClients) {
  TestLoop server;
  server.examples.resize(3);
  const TestLoop simulated = finished("simulated", GetParam().settings, server);
  std::deque<TestLoop> clients(3);
  std::vector<std::jthread> threads;
  Settings consent;
  std::ranges::copy_if(GetParam().settings, std::back_inserter(consent),
                       [](const std::string& setting) { return setting.starts_with("privacy."); });
  server.listening = [&](const std::string& address) {
    for (std::size_t k = 0; k < clients.size(); ++k) {
      const Settings own = consent + Settings{"server.connect=" + address, "client.id=" + std::to_string(k)};
      threads.emplace_back([&client = clients[k], own, k] {
        EXPECT_EQ(client.join(own, static_cast<std::int64_t>(k)), GOSSAMER_OK) << client.ended_by;
      });
    }
  };
  EXPECT_EQ(server.serve(in("served") + GetParam().settings +
                         Settings{"server.listen=tcp://127.0.0.1:*", "data.clients=3"}),
            GOSSAMER_OK)
      << server.ended_by;
  EXPECT_EQ(server.model_sha256(), simulated.model_sha256());
  EXPECT_EQ(server.summary().at("bytes_up"), simulated.summary().at("bytes_up"));
}

INSTANTIATE_TEST_SUITE_P(
    All, ServedFeatures,
    ::testing::Values(Features{"compressed",
                               {"cohort.size=2", "compression.up=one_bit", "compression.down=int8",
                                "compression.min_size=1", "server.evaluate=clients"}},
                      Features{"noised", Settings{"cohort.size=2"} + private_at("client")}),
    name_of_features);

}  // namespace
}  // namespace gossamer::testing
