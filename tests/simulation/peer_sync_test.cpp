// Stale synchronous rounds, backup workers and private asynchronous rounds among peers, in virtual time.
#include <gmock/gmock.h>

#include <algorithm>
#include <fstream>

#include "core/settings/not_covered.h"
#include "privacy/clipper.h"
#include "privacy/mechanism.h"
#include "simulation/peer_loop.h"
#include "tests/simulation/simulated_peers.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;

const Keys kRing{{"topology.name", "ring"}}, kGossip{{"topology.name", "gossip"}};
const Keys kSsp{{"sync.mode", "ssp"}}, kAsync{{"sync.mode", "async"}}, kBackup{{"sync.backup_workers", "1"}};
const Keys kOwn{{"topology.gossip.trains_from", "own"}};
const Keys kNoise{{"privacy.mechanism", "gaussian"},
                  {"privacy.placement", "client"},
                  {"privacy.clip_norm", "1"},
                  {"privacy.insecure_seed", "3"}};
const Keys kQuickLinks{
    {"network.latency_ms", "1"}, {"network.up_mbps", "1000"}, {"network.down_mbps", "1000"}};

// Client 0 of eight is four times slower than the others.
Keys with_straggler(const TemporaryFolder& folder) {
  std::ofstream(folder / "devices.csv") << "25\n100\n100\n100\n100\n100\n100\n100\n";
  return kQuickLinks + Keys{{"devices.trace", (folder / "devices.csv").string()}, {"data.clients", "8"}};
}

// Peers that make ten steps towards a target of their own, on a model whose last floats are variances.
class Quadratics final : public VirtualPeers {
 public:
  static constexpr std::size_t kWeights = 300, kFloats = 304;
  static constexpr int kSteps = 10;
  struct Work {
    ClientId client;
    Round round, version;  // the run's, when it began
    int steps;
    FloatBuffer start, update;
  };

  Quadratics(const TemporaryFolder& folder, const Keys& keys) : options_(configured(keys, folder)) {
    resolve(options_, RunsIn::simulation);
    auto initial = std::make_shared<Parameters>();
    initial->layout = layout_;
    initial->values.assign(kFloats, 1.0F);
    coordinator_.emplace(options_, initial);
    loop_.emplace(options_, *layout_, *this);
  }

  std::string run(Round stop_after = INT64_MAX) {
    std::ostringstream out;
    ProgressPrinter progress(out, ProgressStyle::quiet, 1);
    RunKeeper keeper(options_, RunFolder::create(options_), "virtual", progress);
    keeper.resume(*coordinator_);
    RunServices services;
    services.evaluate = [](const Parameters&) { return Evaluation{}; };
    services.save_model = [](const Parameters&, const std::filesystem::path&) {};
    keeper.set_services(std::move(services));
    const std::string end = loop_->run(*coordinator_, keeper, [&] { return version() >= stop_after; });
    keeper.finish(*coordinator_, end);
    rounds = read_metrics(keeper.folder().metrics());
    paid = 0;
    std::ifstream ledger(keeper.folder().privacy_ledger());
    for (std::string line; std::getline(ledger, line);) paid += line.starts_with("{\"round\"") ? 1 : 0;
    return end;
  }

  Round version() const { return coordinator_->version(); }
  std::span<const float> model() const { return coordinator_->model()->values; }
  std::span<const float> model_of(ClientId client) const { return loop_->model_of(client).values(); }
  Round rounds_of(ClientId client) const { return std::ranges::count(works, client, &Work::client); }

  // The largest error of sum x = sum x0 + sum u, relative to the sum of the magnitudes.
  double drift(ClientId peers) const {
    double largest = 0;
    for (std::size_t i = 0; i < kWeights; ++i) {
      double error = -static_cast<double>(peers), size = 0;
      for (ClientId client = 0; client < peers; ++client) {
        error += model_of(client)[i];
        size += std::abs(model_of(client)[i]);
      }
      for (const Work& work : works) error -= work.update[i];
      largest = std::max(largest, std::abs(error) / size);
    }
    return largest;
  }

  std::int64_t examples(ClientId) const override { return 100; }

  void begin(const PeerProtocol::Train& train) override {
    const std::span<const float> start = train.model.values;
    Work work{
        train.client, train.round, version(), 0, {start.begin(), start.end()}, FloatBuffer(kFloats, 0.0F)};
    while (work.steps < kSteps && !(train.is_late && train.is_late(work.steps / double{kSteps})))
      ++work.steps;
    const auto share = train.round > last_update ? 0.0F : static_cast<float>(1 - std::pow(0.8, work.steps));
    Rng rng(1, Purpose::test, static_cast<std::uint64_t>(train.client));
    for (std::size_t i = 0; i < kFloats; ++i) {
      const double target = i < kWeights ? 5 + rng.normal() : 1e-3 * rng.uniform();
      work.update[i] = share * (static_cast<float>(target) - start[i]);
    }
    latest_[train.client] = works.size();
    works.push_back(std::move(work));
  }

  Result<PrivateUpdate> outcome(ClientId client) override {
    const Work& work = works[latest_.at(client)];
    if (fails.contains(client) && work.round >= fails.at(client)) return Fault{FaultKind::failed, "scripted"};
    Update update{
        {{.client = client, .round = work.round, .weight = 100, .samples = work.steps}, work.update}};
    return make_mechanism(options_, *layout_)
        ->privatize(make_clipper(options_, *layout_)->clip(std::move(update)));
  }

  std::map<ClientId, Round> fails;
  Round last_update = INT64_MAX;  // later ones are zero
  std::vector<Work> works;
  std::vector<RoundMetrics> rounds;
  Round paid = 0;  // grants in the ledger

 private:
  Options options_;
  std::shared_ptr<const ParameterLayout> layout_ = std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"w", {kWeights}, 0, 0, TensorRole::parameter},
                              {"variance", {kFloats - kWeights}, 0, 0, TensorRole::buffer}});
  std::optional<PeerCoordinator> coordinator_;
  std::optional<PeerLoop> loop_;
  std::map<ClientId, std::size_t> latest_;
};

const Keys kThirty{{"run.rounds", "30"}}, kResumedPeers{{"run.overwrite", "false"}, {"run.resume", "true"}};

TEST(StaleGossip, FastPeersLeadTheSlowestByTheStalenessAndNoMore) {
  for (const Round staleness : {0, 1, 3}) {
    const TemporaryFolder folder;
    Quadratics peers(folder, kGossip + kSsp + kThirty + with_straggler(folder) +
                                 Keys{{"sync.staleness", std::to_string(staleness)}});
    EXPECT_EQ(peers.run(), "rounds");
    Round lead = 0;
    for (const auto& work : peers.works) lead = std::max(lead, work.round - 1 - work.version);
    EXPECT_EQ(lead, staleness);
    for (ClientId client = 0; client < 8; ++client) EXPECT_EQ(peers.rounds_of(client), 30);
  }
}

TEST(StaleGossip, LosingTheSlowestFreesTheOthers) {
  const TemporaryFolder folder;
  Quadratics peers(folder, kGossip + kSsp + kThirty + with_straggler(folder));
  peers.fails[0] = 3;
  EXPECT_EQ(peers.run(), "rounds");
  EXPECT_EQ(peers.rounds.back().clients, 7);
  EXPECT_LT(peers.rounds.back().time_s, 3 * 4 + 27 * 1.1);
}

TEST(PeerSync, GossipConservesTheSumOfTheModels) {
  const Keys jitter{{"devices.jitter", "0.5"}, {"network.loss", "0.3"}};  // messages cross and overtake
  for (const Keys& mode : {kSsp, kSsp + jitter, kBackup + jitter}) {
    for (const char* method : {"none", "one_bit", "terngrad", "dgc", "int8"}) {
      if (method == std::string("int8") && !mode.contains("sync.mode"))
        continue;  // d_psgd rounds whole models
      const TemporaryFolder folder;
      Quadratics peers(
          folder, kGossip + kThirty + mode + kOwn + Keys{{"data.clients", "6"}, {"compression.up", method}});
      EXPECT_EQ(peers.run(), "rounds");
      EXPECT_LT(peers.drift(6), 1e-5) << method;
      EXPECT_NEAR(peers.model()[0], 5, 1.5) << method;
    }
  }
}

TEST(PeerSync, GossipFromSharedModelsLosesNoUpdate) {
  const Keys keys{
      {"data.clients", "6"}, {"run.rounds", "300"}, {"devices.jitter", "0.5"}, {"network.loss", "0.3"}};
  for (const Keys& mode : {kSsp, kAsync, kBackup, Keys{{"topology.gossip.overlap", "true"}}}) {
    const TemporaryFolder folder;
    Quadratics peers(folder, kGossip + keys + mode +
                                 Keys{{"compression.up", "top_k"}, {"compression.top_k.density", "0.2"}});
    peers.last_update = 10;
    EXPECT_EQ(peers.run(), "rounds");
    EXPECT_LT(peers.drift(6), 1e-5) << mode.begin()->first << " = " << mode.begin()->second;
    EXPECT_GT(peers.model()[0], 2) << "it began at 1";
  }
}

TEST(PeerSync, NoVarianceBecomesNegative) {
  const Keys keys =
      kThirty + Keys{{"data.clients", "6"}, {"devices.jitter", "0.5"}, {"compression.up", "one_bit"}};
  for (const Keys& way : {kRing + kSsp, kGossip + kSsp, kGossip + kAsync}) {
    const TemporaryFolder folder;
    Quadratics peers(folder, keys + way);
    peers.run();
    for (const auto& work : peers.works)
      ASSERT_GT(std::ranges::min(std::span(work.start).subspan(Quadratics::kWeights)), 0) << work.round;
    EXPECT_LT(peers.model().back(), 2e-3);
  }
}

TEST(StaleGossip, CompressedPeersResumeAndAgree) {
  const TemporaryFolder folder;
  const Keys keys = kGossip + kSsp + Keys{{"compression.up", "one_bit"}, {"run.rounds", "200"}};
  Quadratics straight(folder, keys), stopped(folder, keys);
  straight.run();
  EXPECT_EQ(stopped.run(20), "signal");
  EXPECT_EQ(stopped.version(), 24) << "the rounds that were granted";
  Quadratics resumed(folder, keys + kResumedPeers);
  EXPECT_EQ(resumed.run(), "rounds");
  for (const auto& work : std::span(resumed.works).first(4))
    EXPECT_TRUE(std::ranges::equal(work.start, stopped.model_of(work.client)));
  EXPECT_NEAR(*resumed.rounds.back().consensus_distance / *straight.rounds.back().consensus_distance, 1, 0.5);
}

TEST(PrivatePeers, NobodyReleasesMoreThanTheLedgerHas) {
  for (const Keys& way :
       {kGossip + kAsync, kGossip + kSsp, kGossip + kBackup, kRing + kSsp, kRing + kBackup}) {
    const TemporaryFolder folder;
    const Keys keys = way + kThirty + kNoise + with_straggler(folder) + Keys{{"privacy.target_epsilon", "8"}};
    Quadratics first(folder, keys), second(folder, keys + kResumedPeers);
    EXPECT_EQ(first.run(12), "signal");
    EXPECT_EQ(second.run(), "rounds");
    for (ClientId client = 0; client < 8; ++client)
      EXPECT_LE(first.rounds_of(client) + second.rounds_of(client), second.paid);
    EXPECT_EQ(second.paid, way == kGossip + kAsync ? 39 : 30) << "1.25 (29 + 2), rounded up";
    EXPECT_NEAR(*second.rounds.back().epsilon, 7.95, 0.05);
    for (const RoundMetrics& round : second.rounds) EXPECT_EQ(round.samples, 0);
  }
}

TEST(PrivatePeers, TimingIsNamedIfItDecidesTheModel) {
  for (const Keys& way : {kRing + kSsp, kRing + kBackup, kGossip + kSsp, kGossip + kBackup}) {
    const TemporaryFolder folder;
    Options options = configured(way + kNoise + Keys{{"privacy.noise_multiplier", "1"}}, folder);
    resolve(options);
    EXPECT_EQ(is_not_covered(options, "timing"), way != kRing + kSsp);
  }
}

TEST(PrivatePeers, ASpentBudgetEndsTheRunWithItsLastModel) {
  const Keys budget{
      {"privacy.noise_multiplier", "8"}, {"privacy.target_epsilon", "1.5"}, {"run.eval_every", "20"}};
  for (const Keys& way : {kRing, kGossip, kRing + kSsp, kGossip + kSsp, kGossip + kAsync}) {
    const TemporaryFolder folder;
    const Keys keys = way + kThirty + kNoise + budget;
    Quadratics peers(folder, keys), again(folder, keys + kResumedPeers);
    EXPECT_EQ(peers.run(), "target_epsilon");
    EXPECT_EQ(peers.paid, 8);
    EXPECT_NEAR(*peers.rounds.back().epsilon, 1.45, 0.05);
    EXPECT_EQ(peers.version(), 8);
    double mean = 0;
    for (ClientId client = 0; client < 4; ++client) {
      EXPECT_EQ(peers.rounds_of(client), 8);
      mean += peers.model_of(client)[0] / 4;
    }
    EXPECT_NEAR(peers.model()[0], mean, 1e-4);
    EXPECT_EQ(again.run(), "target_epsilon");
    EXPECT_TRUE(again.works.empty());
  }
}

TEST(PrivatePeers, GoOnIfASlowPeerIsLostWhileTheOthersWaitForGrants) {
  const TemporaryFolder folder;
  std::ofstream(folder / "devices.csv") << "1\n100\n";
  Quadratics peers(folder, kGossip + kAsync + kThirty + kNoise +
                               Keys{{"privacy.noise_multiplier", "1"},
                                    {"topology.graph", "complete"},
                                    {"devices.trace", (folder / "devices.csv").string()}});
  peers.fails = {{0, 2}, {2, 2}};
  EXPECT_EQ(peers.run(), "rounds");
  EXPECT_LE(peers.rounds_of(1), peers.paid);
}

TEST(BackupPeers, ALatePeerSendsTheStepsThatItHasMade) {
  const TemporaryFolder folder;
  Quadratics peers(folder, kRing + kBackup + with_straggler(folder) + Keys{{"run.rounds", "1"}});
  peers.run();
  double mean = 1;
  for (const auto& work : peers.works) {
    EXPECT_EQ(work.steps, work.client == 0 ? 3 : 10) << "its third step is under way when the others end";
    mean += work.update[0] / 8;
  }
  for (ClientId client = 0; client < 8; ++client)
    EXPECT_TRUE(std::ranges::equal(peers.model_of(client), peers.model()));
  EXPECT_NEAR(peers.model()[0], mean, 1e-5);
  EXPECT_NEAR(peers.rounds[0].time_s, 1.2, 0.02);
}

TEST(BackupPeers, WithoutAStepAPeerHasWeightOnlyInAPrivateRun) {
  const Keys away{{"devices.availability", "0.5"}, {"sync.backup_workers", "3"}, {"run.rounds", "1"}};
  const Keys hidden = kNoise + Keys{{"privacy.noise_multiplier", "0"}, {"privacy.clip_norm", "1000"}};
  for (const bool is_private : {false, true}) {
    const TemporaryFolder folder;
    Quadratics peers(folder, kRing + away + (is_private ? hidden : Keys{}));
    peers.run();
    const auto idle = std::ranges::count(peers.works, 0, &Quadratics::Work::steps);
    ASSERT_GT(idle, 0);
    double sum = 0;
    for (const auto& work : peers.works) sum += work.update[0];
    EXPECT_NEAR(peers.model()[0], 1 + sum / static_cast<double>(is_private ? 4 : 4 - idle), 1e-5);
  }
}

TEST(StaleRing, RoundsBeginWithAnOlderModelAndHalfOfTheOwnUpdatesSince) {
  const TemporaryFolder folder;
  Quadratics peers(
      folder, kRing + kSsp + Keys{{"run.rounds", "60"}, {"sync.staleness", "2"}, {"devices.jitter", "0.5"}});
  peers.run();
  std::vector<double> z(61, 1);
  std::map<std::pair<ClientId, Round>, double> own;
  for (const auto& work : peers.works) {
    own[{work.client, work.round}] = work.update[0];
    for (auto later = z.begin() + work.round; later != z.end(); ++later) *later += work.update[0] / 4;
  }
  for (const auto& work : peers.works) {
    const double stale = z[static_cast<std::size_t>(std::max<Round>(work.round - 3, 0))];
    const double since = own[{work.client, work.round - 1}] + own[{work.client, work.round - 2}];
    EXPECT_NEAR(work.start[0], stale + since / 2, 1e-4) << work.round;
  }
  EXPECT_NEAR(peers.model()[0], z[60], 1e-4);
  EXPECT_NEAR(z[60], z[59], 1e-2) << "rounds that cover 89% of the distance converge";
}

TEST(PeerSync, StragglersCostLessTimeThanUnderBsp) {
  const TemporaryFolder folder;
  const auto seconds = [&](const Keys& keys) {
    Quadratics peers(folder, keys + Keys{{"run.rounds", "100"}});
    peers.run();
    return peers.rounds.back().time_s;
  };
  const Keys random =
      kQuickLinks + Keys{{"devices.speed", "100"}, {"devices.jitter", "0.5"}, {"data.clients", "8"}};
  const Keys steady = with_straggler(folder);
  for (const Keys& topology : {kRing, kGossip}) {
    EXPECT_LE(seconds(topology + random + kSsp) / seconds(topology + random), 0.8);
    EXPECT_LE(seconds(topology + steady + kBackup) / seconds(topology + steady), 0.45);
    EXPECT_GE(seconds(topology + steady + kSsp), 400) << "the straggler makes all its rounds";
  }
}

// The rest trains real models.
PeerOutcome trained(const Keys& keys, int threads = 2) {
  const TemporaryFolder folder;
  return simulate_peers_in(folder, Keys{{"run.rounds", "6"}} + keys, threads);
}

TEST(PeerSync, WithoutStalenessOrStragglersTheModelIsThatOfBsp) {
  for (const Keys& more : {Keys{}, Keys{{"compression.up", "one_bit"}}}) {
    EXPECT_EQ(trained(kRing + more + kSsp + Keys{{"sync.staleness", "0"}}).model,
              trained(kRing + more).model);
    EXPECT_NE(trained(kRing + more + kSsp).model, trained(kRing + more).model);
    for (const Keys& topology : {kRing, kGossip})
      EXPECT_EQ(trained(topology + more + kBackup).model, trained(topology + more).model);
  }
}

TEST(BackupPeers, ResumeToTheSameModelWithAnyThreads) {
  const Keys slow =
      kQuickLinks + Keys{{"devices.jitter", "1"}, {"run.rounds", "9"}, {"compression.up", "one_bit"}};
  for (const Keys& way : {kRing, kGossip, kRing + Keys{{"algorithm.name", "fedprox"}}}) {
    const TemporaryFolder folder;
    const PeerOutcome straight = trained(way + slow + kBackup, 1);
    EXPECT_NE(straight.model, trained(way + slow).model);
    EXPECT_EQ(simulate_peers_in(folder, way + slow + kBackup, 3, 3).stopped_by, "signal");
    EXPECT_EQ(simulate_peers_in(folder, way + slow + kBackup + kResumedPeers).models, straight.models);
  }
}

TEST(BackupPeers, BadClientsEstimateFromAllSteps) {
  const Keys bad =
      kRing + kQuickLinks + Keys{{"devices.jitter", "1"}, {"attack.name", "ipm"}, {"attack.clients", "4"}};
  EXPECT_EQ(trained(bad + kBackup).model, trained(bad).model);
}

TEST(PeerSync, AllCellsOfTheGridButAnAsynchronousRingRun) {
  const Keys small{
      {"data.clients", "8"}, {"cohort.fraction", "0.1"}, {"run.rounds", "2"}, {"client.local_steps", "2"}};
  const Keys noise = kNoise + Keys{{"privacy.placement", "example"},
                                   {"privacy.sampling_rate", "0.1"},
                                   {"privacy.noise_multiplier", "1"}};
  for (const Keys& topology : {Keys{}, kRing, kGossip}) {
    for (const Keys& mode : {Keys{}, kSsp, kAsync, kBackup}) {
      for (const char* method : {"none", "one_bit", "terngrad", "dgc"}) {
        for (const Keys& privacy : {Keys{}, noise}) {
          Keys keys = small + topology + mode + privacy + Keys{{"compression.up", method}};
          if (!topology.empty() || mode == kSsp) keys["cohort.fraction"] = "1";  // their defaults
          if (topology == kRing && mode == kAsync) {
            EXPECT_THAT(refusal_of(keys), HasSubstr("each all-reduce needs every peer"));
          } else {
            EXPECT_EQ(topology.empty() ? simulate(keys, 2).stopped_by : trained(keys).stopped_by, "rounds");
          }
        }
      }
    }
  }
}

TEST(PeerSync, GossipTakesCompressionByEitherName) {
  for (const Keys& mode : {Keys{}, kAsync}) {
    const FloatBuffer up = trained(kGossip + mode + Keys{{"compression.up", "one_bit"}}).model;
    EXPECT_EQ(up, trained(kGossip + mode + Keys{{"compression.down", "one_bit"}}).model);
    EXPECT_NE(up, trained(kGossip + mode).model);
  }
}

TEST(PeerSync, RefusalsNameTheSettingThatWasGiven) {
  const Keys one_bit{{"compression.up", "one_bit"}};
  const std::vector<std::pair<Keys, std::string>> cases{
      {kRing + Keys{{"sync.backup_workers", "4"}}, "expected less than data.clients = 4"},
      {kRing + kNoise + Keys{{"privacy.placement", "distributed"}}, "or use privacy.placement = example"},
      {kRing + kBackup + Keys{{"sync.late", "finish"}}, "a late peer stops"},
      {kRing + kBackup + Keys{{"algorithm.name", "sync_sgd"}}, "none can stop early"},
      {kRing + kSsp + Keys{{"algorithm.name", "sync_sgd"}}, "all make each step together"},
      {kRing + kSsp + Keys{{"topology.min_peers", "2"}}, "peers agree on each all-reduce"},
      {kRing + kBackup + Keys{{"topology.min_peers", "2"}}, "peers agree on who takes part"},
      {kRing + kSsp + Keys{{"pipeline.stages", "2"}, {"model.name", "mlp"}},
       "topology.name = parameter_server"},
      {kGossip + kSsp + Keys{{"topology.gossip.method", "d_psgd"}},
       "method = pairwise, or use sync.mode = bsp"},
      {kGossip + kSsp + Keys{{"topology.gossip.method", "gaia"}}, "topology.gossip.max_lead"},
      {kGossip + kSsp + one_bit + Keys{{"topology.gossip.method", "go_sgd"}},
       "compression.up = one_bit sends"},
      {kGossip + kSsp + one_bit + Keys{{"topology.gossip.consensus_step", "0.5"}}, "only used with"},
      {kGossip + kAsync + Keys{{"compression.up", "powersgd"}}, "compression.up = powersgd: "},
      {kGossip + Keys{{"compression.up", "adacomp"}}, "compression.up = adacomp: is for updates"},
      {kGossip + one_bit + Keys{{"compression.error_feedback", "off"}}, "compression.error_feedback = off: "},
      {kGossip + one_bit + Keys{{"compression.down", "int8"}}, "one kind of message"},
  };
  for (const auto& [keys, says] : cases) EXPECT_THAT(refusal_of(keys), HasSubstr(says));
}

}  // namespace
}  // namespace gossamer
