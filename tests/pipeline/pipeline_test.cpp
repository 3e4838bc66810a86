#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>
#include <sstream>

#include "core/error.h"
#include "engine/settings/configuration.h"
#include "tests/core/temporary_folder.h"
#include "tests/pipeline/scalar_stages.h"

namespace gossamer {
namespace {

using testing::FloatNear;
using testing::HasSubstr;
using testing::Pointwise;
using testing::ThrowsMessage;

// `keys`: pairs of words.
Options staged_options(const std::string& keys) {
  Options options(full_schema());
  std::istringstream words(keys);
  for (std::string key, value; words >> key >> value;) options.set(key, value);
  resolve(options, RunsIn::simulation);
  return options;
}

class Pipelines : public testing::Test {
 protected:
  // One example takes one second in all stages together, and links take no time.
  RunSummary run(ScalarHost& host, const std::string& keys) {
    RunSetup setup{
        staged_options("run.rounds 1 client.lr 0.1 devices.speed 1 network.latency_ms 0 network.up_mbps 1e15 "
                       "network.down_mbps 1e15 server.evaluate never pipeline.stages " +
                       std::to_string(host.weights.size()) + " run.out " +
                       (top_.path() / std::to_string(++runs_)).string() + ' ' + keys)};
    const auto layout = std::make_shared<ParameterLayout>(host.outline().tensors(host.outline().whole()));
    setup.initial =
        std::make_shared<Parameters>(Parameters{layout, {host.weights.begin(), host.weights.end()}});
    setup.evaluate = [](const Parameters&) { return Evaluation{1, 0, 1}; };
    setup.save_model = [&](const Parameters& model, const std::filesystem::path& path, SpentEpsilons) {
      if (path.filename() == "model.pt") host.weights.assign(model.values.begin(), model.values.end());
    };
    return simulate_pipelines(setup, host).summary;
  }

  std::vector<float> weights_after(const std::string& keys, std::vector<std::int64_t> batches = {1, 1, 1}) {
    ScalarHost host({1, 0.5, 2}, std::move(batches));
    run(host, keys);
    return host.weights;
  }

  TemporaryFolder top_;
  int runs_ = 0;
};

TEST_F(Pipelines, GiveTheTableOfThreeScalarStages) {
  const std::vector<float> sgd{0.855162F, 0.148826F, 1.929481F}, stashed{0.772405F, 0.001432F, 1.884139F};
  EXPECT_THAT(weights_after("pipeline.schedule pipedream"), Pointwise(FloatNear(1e-6F), stashed));
  for (const char* schedule : {"pipeline.schedule gpipe", "pipeline.schedule 1f1b"}) {
    EXPECT_THAT(weights_after(schedule), Pointwise(FloatNear(1e-6F), sgd));
    EXPECT_THAT(weights_after(schedule, {7, 3, 10}), Pointwise(FloatNear(1e-6F), sgd));
  }
}

TEST_F(Pipelines, GiveOneServersModelWithShards) {
  for (const std::string keys : {"server.optimizer adam", "algorithm.name dc_asgd", "sync.mode ssp"}) {
    const std::vector<float> first{1, 0.5, 2, 1, 0.75, 1, 1.5};
    ScalarHost one(first, {1, 1}), three(first, {1, 1});
    const std::string common = keys + " data.clients 2 run.rounds 5 client.lr 0.01";
    run(one, common);
    run(three, common + " server.shards 3");
    EXPECT_EQ(three.weights, one.weights) << keys;
    EXPECT_THAT(three.weights, Pointwise(testing::Ne(), first)) << keys;
  }
}

TEST_F(Pipelines, IdleAsTheFormulaSays) {
  for (const auto& [stages, parts] : {std::pair{2, 4}, {3, 6}, {4, 4}, {4, 32}, {8, 32}}) {
    const std::string flushed = " pipeline.micro_batches " + std::to_string(parts);
    for (const std::string& schedule : {"gpipe" + flushed, "1f1b" + flushed, std::string("pipedream")}) {
      ScalarHost host(std::vector<float>(static_cast<std::size_t>(stages), 1),
                      schedule == "pipedream" ? std::vector<std::int64_t>(static_cast<std::size_t>(parts), 1)
                                              : std::vector<std::int64_t>{parts, parts});
      run(host, "client.lr 0.001 pipeline.schedule " + schedule);
      ASSERT_EQ(std::ssize(host.timeline.rows), stages);
      for (const Timeline::Row& row : host.timeline.rows)
        EXPECT_NEAR(row.idle_share, (stages - 1.0) / (parts + stages - 1), 1e-9) << schedule;
    }
  }
}

TEST_F(Pipelines, TakeTheTimesOfASlowMiddleStage) {
  for (const auto& [schedule, units] : {std::pair{"gpipe", 42}, {"1f1b", 40}}) {
    ScalarHost host({1, 1, 1}, {6}, {1, 2, 1});
    const RunSummary summary =
        run(host, std::string("pipeline.micro_batches 6 pipeline.schedule ") + schedule);
    EXPECT_NEAR(summary.time_s * 12, units, 1e-9);  // a unit is the first stage's forward pass
    EXPECT_NEAR(host.timeline.rows[1].idle_share, 1 - 36.0 / units, 1e-9);
  }
}

TEST_F(Pipelines, WaitForTheirLinksAndCountTheirBytes) {
  ScalarHost host({1, 1}, {1});
  const RunSummary summary = run(host, "network.latency_ms 500 network.up_mbps 0.008");
  // A label and an activation go forward at 1000 bytes per second, and a gradient goes back.
  EXPECT_EQ(summary.bytes_up, 2 * kFrameHeaderBytes + 12);
  EXPECT_EQ(summary.bytes_down, kFrameHeaderBytes + 4);
  // The label travels during the first forward pass.
  EXPECT_NEAR(summary.time_s, 1 + 2 * 0.5 + 2 * 0.1, 1e-9);
}

TEST_F(Pipelines, InARingEqualThoseOfAServer) {
  for (const std::string keys :
       {"data.clients 2", "data.clients 4", "data.clients 3 server.weighting uniform"}) {
    const std::vector<float> ring = weights_after(keys + " run.rounds 2 client.lr 0.02 topology.name ring");
    EXPECT_THAT(ring, Pointwise(FloatNear(1e-6F), weights_after(keys + " run.rounds 2 client.lr 0.02")));
    EXPECT_NE(ring, weights_after("run.rounds 2 client.lr 0.02"));
  }
}

TEST_F(Pipelines, SumTheirGradientsInEachStep) {
  // The labels 0, 1 and 2 have the mean 1, and so the gradient of the label 1.
  ScalarHost host({1, 1, 2}, {2, 2});
  run(host, "data.clients 3 topology.name ring algorithm.name sync_sgd");
  float a = 1, b = 1, c = 2;
  for (int step = 0; step < 2; ++step) {
    const float change = 0.1F * (a * b * c - 1);
    std::tie(a, b, c) = std::tuple(a - change * b * c, b - change * a * c, c - change * a * b);
  }
  EXPECT_THAT(host.weights, Pointwise(FloatNear(1e-6F), {a, b, c}));
}

TEST_F(Pipelines, ResumeToTheUninterruptedModel) {
  for (const std::string keys :
       {"client.optimizer adam client.optimizer_state keep", "pipeline.schedule pipedream",
        "data.clients 2 topology.name ring client.momentum 0.5 client.optimizer_state keep",
        "data.clients 2 compression.up fp16 compression.error_feedback on compression.min_size 0",
        "data.clients 3 algorithm.name downpour devices.distribution pareto"}) {
    const std::string common = keys + " client.lr 0.01 server.checkpoint_every 2 run.rounds ";
    const std::string again = " run.resume true run.out " + (top_.path() / std::to_string(++runs_)).string();
    const auto resumed_until = [&](const char* round) {
      return weights_after((common + round).append(again));
    };
    const std::vector<float> halfway = resumed_until("4"), resumed = resumed_until("8");
    EXPECT_EQ(resumed, weights_after(common + "8")) << keys;
    EXPECT_NE(resumed, halfway) << keys;
  }
}

TEST_F(Pipelines, TrainNoMoreIfResumedAfterAnEarlyEnd) {
  for (const std::string pipelines : {"1", "2"}) {
    const std::string keys =
        "run.rounds 9 run.patience 1 server.evaluate server run.resume true data.clients " + pipelines +
        " run.out " + (top_.path() / ("of" + pipelines)).string();
    const std::vector<float> first = weights_after(keys);
    EXPECT_EQ(weights_after(keys), first) << pipelines;
  }
}

TEST_F(Pipelines, NameTheStageThatDivergesAndKeepTheSummary) {
  ScalarHost host({1e15F, 1e10F}, {1});
  EXPECT_THAT([&] { run(host, ""); },
              ThrowsMessage<RunError>(HasSubstr("stage 1, round 1: training diverged")));
  EXPECT_THAT(read_text(top_.path() / "1" / "summary.json"), HasSubstr("training diverged"));
}

TEST_F(Pipelines, WriteTheChosenCutsIntoTheirConfiguration) {
  weights_after("");
  EXPECT_THAT(read_text(top_.path() / "1" / "config.ini"), HasSubstr("\ncuts = 0,1\n"));
}

TEST(MicroBatches, NeedTwoExamplesOnlyForBatchNorm) {
  const auto smallest_with = [](const char* buffer) {
    return smallest_micro_batch({"", {1}, {{"0", {{buffer, {1}, 0, 1, TensorRole::buffer}}, {1}}}});
  };
  EXPECT_EQ(smallest_with("positions"), 1);
  EXPECT_EQ(smallest_with("norm.running_var"), 2);
}

TEST(PipelineKeys, AreRefusedByName) {
  for (const std::string keys :
       {"privacy.mechanism gaussian", "model.personal fc2", "client.clip_gradients 1",
        "algorithm.name scaffold", "topology.name tree", "compression.up fp16 topology.name ring",
        "compression.down fp16", "server.replicas 1 server.shards 3", "sync.backup_workers 1 data.clients 3",
        "pipeline.micro_batches 2 pipeline.schedule pipedream",
        "compression.up top_k data.clients 2 sync.mode async", "client.id 2", "pipeline.density 0.5",
        "pipeline.stages 2 pipeline.cuts a,b"}) {
    EXPECT_THAT([&] { staged_options("pipeline.stages 2 " + keys); },
                ThrowsMessage<ConfigError>(testing::StartsWith(keys.substr(0, keys.find(' ')) + " = ")));
  }
  EXPECT_THAT([] { staged_options("pipeline.schedule gpipe"); },
              ThrowsMessage<ConfigError>(HasSubstr("only used with pipeline.stages")));
}

#ifdef GOSSAMER_HAVE_ZMQ
TEST(PipelineKeys, OfNeighboursNeedTheStagesOwn) {
  RunSetup setup{staged_options("pipeline.stages 2")};
  setup.options.set("security.clients", "keys");
  ScalarHost host({1, 1}, {1});
  EXPECT_THAT([&] { join_pipelines(setup, host); },
              ThrowsMessage<ConfigError>(HasSubstr("security.key_file")));
}
#endif

StageMessage command_of(Node from, StageControl control) {
  StageMessage message = control_message(std::move(control), 1);
  message.from = from;
  return message;
}

TEST(StageNode, RejectsInvalidCommands) {
  const Options options = staged_options("pipeline.stages 3 data.clients 2");
  const Node leader = PipelinePlan(options).leader();
  const SetUpStage middle{{1, 2}};
  const std::vector<std::pair<std::vector<StageControl>, std::string>> cases{
      {{TrainStage{}}, "out of turn"},
      {{middle, middle}, "out of turn"},
      {{SetUpStage{{0, 2}}}, "not a stage"},
      {{SetUpStage{{1, 4}}}, "not a stage"},
      {{middle, TrainStage{-1, 1}}, "negative"},
      {{middle, TrainStage{1, -1}}, "negative"},
      {{middle, TrainStage{}}, "without its 1 floats"},
      {{middle, CopyStageVector{true, StageVector::values, 0, 1}}, "without its 1 floats"},
      {{middle, CopyStageVector{false, StageVector::values, 1, 1}}, "beyond its floats"},
      {{middle, CopyStageVector{false, StageVector::values, 0, kChunkFloats + 1}}, "an invalid range"},
      {{middle, CopyStageVector{false, StageVector{2}, 0, 1}}, "an invalid range"}};
  for (const auto& [commands, reason] : cases) {
    ScalarHost host({1, 1, 1}, {1});
    StageNode node(options, host, 1, nullptr, [](Node, const StageMessage&) {});
    for (const StageControl& command : commands) node.deliver(command_of(leader, command));
    const auto run = [&] {
      while (node.advance()) {
      }
    };
    EXPECT_THAT(run, ThrowsMessage<RunError>(HasSubstr(reason)));
  }
}

// Shard 1 holds the weights of stages 2 and 3, and has served them for round 1.
struct ServingShard {
  static constexpr Node kLeader = 4;

  ServingShard() {
    for (std::size_t block = 0; block < 4; ++block)
      node.deliver(command_of(kLeader, SetUpStage{{block, block + 1}}));
    node.deliver(floats(Subject::floats, kLeader, {1, 2}));
    sent.clear();
    node.deliver(serving(0));
  }
  static StageMessage floats(Subject subject, Node from, const std::vector<float>& values, Round round = 1) {
    return {.subject = subject, .from = from, .round = round, .content = pack<float>(values)};
  }
  static StageMessage serving(ClientId pipeline) {
    const ShardOrder order{ShardOrder::Kind::serve, pipeline, 1};
    return {
        .subject = Subject::orders, .from = kLeader, .content = {0, encode_orders(0, {&order, 1}).payload}};
  }

  Options options = staged_options("pipeline.stages 4 server.shards 2");
  ScalarHost host{{1, 1, 1, 1}, {1}};
  std::vector<std::pair<Node, std::size_t>> sent;  // receiver and bytes
  ShardNode node{options, host.outline(), kLeader + 1, [this](Node to, const StageMessage& message) {
                   sent.emplace_back(to, message.content.payload.size());
                 }};
};

TEST(ShardNode, ServesItsOwnStagesAndSendsTheLeaderNoFloats) {
  using testing::Pair;
  ServingShard shard;
  shard.node.deliver(ServingShard::floats(Subject::update, 3, {1}));
  EXPECT_THAT(std::exchange(shard.sent, {}), testing::ElementsAre(Pair(2, 4U), Pair(3, 4U)));
  shard.node.deliver(ServingShard::floats(Subject::update, 2, {1}));
  EXPECT_THAT(shard.sent, testing::ElementsAre(Pair(ServingShard::kLeader, 0U)));
}

TEST(ShardNode, RejectsMessagesThatItDoesNotExpect) {
  const auto update = [](Node from, const std::vector<float>& values, Round round = 1) {
    return ServingShard::floats(Subject::update, from, values, round);
  };
  const Node leader = ServingShard::kLeader;
  for (const StageMessage& message :
       {update(0, {1}), update(3, {1}), update(2, {1}, 2), update(2, {1, 2}), update(2, {NAN}),
        ServingShard::serving(1), command_of(leader, SetUpStage{{4, 5}}),
        ServingShard::floats(Subject::orders, 2, {}), ServingShard::floats(Subject::orders, leader, {1}),
        ServingShard::floats(Subject::section, leader, {1})}) {
    ServingShard shard;
    shard.node.deliver(update(3, {1}));
    EXPECT_THAT([&] { shard.node.deliver(message); },
                ThrowsMessage<RunError>(HasSubstr("invalid data from")));
  }
}

TEST(StageNode, RejectsMessagesThatItDoesNotExpect) {
  const Options options = staged_options("pipeline.stages 3");
  const std::vector<std::int64_t> one{1};
  const std::vector<float> two{1, 2};
  const StageMessage batches{
      .subject = Subject::batches, .round = 1, .weight = 1, .content = pack<std::int64_t>(one)};
  const StageMessage labels{.subject = Subject::labels, .round = 1, .content = pack<std::int64_t>(one)};
  const std::vector<std::vector<StageMessage>> sequences{
      {{.subject = Subject::gradient, .from = 0}},
      {command_of(2, CopyStageVector{})},
      {{.subject = Subject::weights, .from = 2}},
      {{.subject = Subject::tokens, .from = 0}},
      {command_of(0, StageReady{})},
      {{.subject = Subject::batches, .round = 2, .weight = 1}},
      {batches, {.subject = Subject::activation, .round = 1}},
      {batches, labels, {.subject = Subject::activation, .round = 1, .content = pack<float>(two)}}};
  for (const std::vector<StageMessage>& sequence : sequences) {
    ScalarHost host({1, 1, 1}, {1});
    StageNode node(options, host, 1, nullptr, [](Node, const StageMessage&) {});
    node.deliver(command_of(3, SetUpStage{{1, 2}}));
    node.deliver(command_of(3, TrainStage{}));
    const auto tell = [&] {
      for (const StageMessage& message : sequence) node.deliver(message);
      while (node.advance()) {
      }
    };
    EXPECT_THAT(tell, ThrowsMessage<RunError>(HasSubstr("invalid data from stage")));
  }
}

}  // namespace
}  // namespace gossamer
