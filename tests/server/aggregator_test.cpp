// Aggregators by exact results; and what each states of itself, for all of the registry.
#include "server/aggregators/aggregator.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <random>

#include "coordinator_support.h"
#include "core/error.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::FloatNear;
using ::testing::Pointwise;
using Floats = std::vector<float>;

Floats aggregate(const std::map<std::string, std::string>& keys, const std::vector<Floats>& updates,
                 std::size_t begin = 0, std::size_t end = SIZE_MAX) {
  const auto aggregator = aggregators().make(server_options(keys));
  end = std::min(end, updates.front().size());
  aggregator->begin(end - begin);
  for (const Floats& update : updates)
    aggregator->accumulate(std::span(update).subspan(begin, end - begin), 1);
  Floats result(end - begin);
  aggregator->finish(result, std::nullopt);
  return result;
}

std::vector<Floats> random_updates(std::size_t count, std::size_t size) {
  std::mt19937 random(static_cast<unsigned>(count));
  std::normal_distribution<float> normal;
  std::vector<Floats> updates(count, Floats(size));
  for (Floats& update : updates) std::ranges::generate(update, [&] { return normal(random); });
  return updates;
}

TEST(Median, IsTheMiddleValueOfEachFloatOrTheMeanOfTwo) {
  const std::map<std::string, std::string> median{{"server.aggregator", "median"}};
  EXPECT_THAT(aggregate(median, {{1, 9, 3}, {4, -5, 6}, {7, 8, -1e30F}}), ElementsAre(4, 8, 3));
  EXPECT_THAT(aggregate(median, {{1, 9}, {4, -5}, {7, 8}, {-1e30F, 1}}), ElementsAre(2.5F, 4.5F));
  EXPECT_THAT(aggregate(median, {{1, 9}}), ElementsAre(1, 9));
}

TEST(Median, IsThatOfSortedValuesForAnyNumberOfUpdates) {
  constexpr std::size_t kSize = 1100;  // beyond two blocks
  for (std::size_t count = 1; count <= 40; ++count) {
    const std::vector<Floats> updates = random_updates(count, kSize);
    const Floats median = aggregate({{"server.aggregator", "median"}}, updates);
    for (std::size_t i = 0; i < kSize; ++i) {
      Floats values;
      for (const Floats& update : updates) values.push_back(update[i]);
      std::ranges::sort(values);
      ASSERT_EQ(median[i], 0.5F * values[(count - 1) / 2] + 0.5F * values[count / 2]) << count << ' ' << i;
    }
  }
}

TEST(TrimmedMean, LeavesOutTheSameShareAtBothEnds) {
  const std::vector<Floats> updates{{1, 100}, {2, -7}, {3, 1}, {40, 2}, {-50, 3}};
  const auto trimmed = [&](const char* share) {
    return aggregate({{"server.aggregator", "trimmed_mean"}, {"server.trimmed_mean.share", share}}, updates);
  };
  EXPECT_THAT(trimmed("0"), ElementsAre(-0.8F, 19.8F));
  EXPECT_THAT(trimmed("0.01"), ElementsAre(2, 2)) << "at least one";
  EXPECT_THAT(trimmed("0.2"), ElementsAre(2, 2));
  EXPECT_THAT(trimmed("0.5"), ElementsAre(2, 2)) << "the median";
  const std::vector<Floats> rows{{1, 2, 3}, {4, 5, 6}, {7, 8, 9}};
  EXPECT_THAT(aggregate({{"server.aggregator", "trimmed_mean"}, {"server.trimmed_mean.share", "0.34"}}, rows),
              ElementsAre(4, 5, 6));
}

TEST(TrimmedMean, RoundsItsShareDownButNotToNothing) {
  const std::map<std::string, std::string> keys{{"server.aggregator", "trimmed_mean"}};
  EXPECT_THAT(aggregate(keys, {{1}, {4}}), ElementsAre(2.5F));
  EXPECT_THAT(aggregate(keys, {{1}, {900}, {4}, {2}}), ElementsAre(3));
  EXPECT_THAT(aggregate(keys, {{0}, {0}, {0}, {0}, {0}, {0}, {0}, {7}, {900}}), ElementsAre(1));
}

// Three scores of 27: of equal ones the first counts.
TEST(Krum, TakesTheFirstOfTheLowestScores) {
  const std::vector<Floats> rows{{1, 2, 3}, {4, 5, 6}, {7, 8, 9}};
  EXPECT_THAT(aggregate({{"server.aggregator", "krum"}, {"server.krum.bad_clients", "1"}}, rows),
              ElementsAre(1, 2, 3));
  EXPECT_THAT(aggregate({{"server.aggregator", "multi_krum"}, {"server.multi_krum.bad_clients", "1"}}, rows),
              ElementsAre(2.5F, 3.5F, 4.5F));
}

// Seven updates, two of them bad: the three nearest others count. The scores: 3 has 1 + 4 + 4, 2 and 1 have
// 1 + 1 + 4, 0 has 1 + 4 + 9, 5 has 4 + 9 + 16, and the two at 100 are above 18,000.
TEST(Krum, ScoresByTheNearestOthers) {
  const std::vector<Floats> updates{{100}, {3}, {2}, {1}, {0}, {5}, {100}};
  EXPECT_THAT(aggregate({{"server.aggregator", "krum"}}, updates), ElementsAre(2));
  EXPECT_THAT(aggregate({{"server.aggregator", "multi_krum"}}, updates), ElementsAre(2.2F));
}

// The point from which the sides of a triangle are seen under 120 degrees each.
TEST(GeometricMedian, OfATriangleIsItsFermatPoint) {
  const std::vector<Floats> corners{{1, 1}, {2, 1}, {1, 2}};  // the median of each float is the first
  const auto after = [&](const char* iterations) {
    return aggregate(
        {{"server.aggregator", "geometric_median"}, {"server.geometric_median.iterations", iterations}},
        corners);
  };
  const float fermat = 1 + (3 - std::sqrt(3.0F)) / 6;
  EXPECT_THAT(after("8"), Pointwise(FloatNear(0.01F), {fermat, fermat}));
  EXPECT_THAT(after("60"), Pointwise(FloatNear(1e-5F), {fermat, fermat}));
}

// With the default number of steps it has to be near the converged one, also if most floats are 0.
TEST(GeometricMedian, IsNotHeldByUpdatesNearZero) {
  for (const bool sparse : {false, true}) {
    std::vector<Floats> updates = random_updates(9, 900);
    for (std::size_t k = 0; k < updates.size(); ++k) {
      for (std::size_t i = 0; i < updates[k].size(); ++i) {
        const bool left_out = sparse && i % 2 != k % 2;
        updates[k][i] = k < 2 ? 1e-12F : left_out ? 0 : 3 + updates[k][i];
      }
    }
    std::map<std::string, std::string> keys{{"server.aggregator", "geometric_median"}};
    const Floats result = aggregate(keys, updates);
    keys["server.geometric_median.iterations"] = "500";
    const Floats converged = aggregate(keys, updates);
    EXPECT_GT(converged[0], 0.5) << sparse;
    EXPECT_THAT(result, Pointwise(FloatNear(0.1F), converged)) << sparse;
  }
}

// From 0, one of the two is shortened to the radius of 5: (3, 4) / 2 + (0, 1) / 2.
TEST(CenteredClipping, ShortensDifferencesToTheRadius) {
  const std::vector<Floats> updates{{30, 40}, {0, 1}};
  const auto after = [&](const char* iterations) {
    return aggregate({{"server.aggregator", "centered_clipping"},
                      {"server.centered_clipping.radius", "5"},
                      {"server.centered_clipping.iterations", iterations}},
                     updates);
  };
  EXPECT_THAT(after("1"), Pointwise(FloatNear(1e-6F), {1.5F, 2.5F}));
  // From there (28.5, 37.5) has the length sqrt(2218.5), and (-1.5, -1.5) is short enough.
  const float share = 2.5F / std::sqrt(2218.5F);
  EXPECT_THAT(after("2"), Pointwise(FloatNear(1e-5F), {0.75F + 28.5F * share, 1.75F + 37.5F * share}));
}

// All updates are 10, and a round moves the centre by the radius of 1 at most.
Options slowly_clipping(std::map<std::string, std::string> more = {}) {
  more.insert({{"server.aggregator", "centered_clipping"},
               {"server.centered_clipping.radius", "1"},
               {"server.centered_clipping.iterations", "1"}});
  return server_options(more);
}

float step_towards_ten(Server& server) {
  const float before = server.model()->values[0];
  server.begin();
  for (ClientId client = 0; client < 4; ++client)
    EXPECT_TRUE(server.receive(update_of(client, 1, {10})).ok());
  server.commit();
  return server.model()->values[0] - before;
}

ByteBuffer checkpoint_of(Server& server) {
  CheckpointWriter writer;
  server.save(writer);
  return writer.encode();
}

TEST(CenteredClipping, BeginsAtTheLastRoundsResultAlsoAfterACheckpoint) {
  for (const char* mixing : {"0", "1"}) {
    const Options options = slowly_clipping({{"server.neighbour_mixing", mixing}});
    Server server(options, model_of({0}));
    EXPECT_FLOAT_EQ(step_towards_ten(server), 1);
    EXPECT_FLOAT_EQ(step_towards_ten(server), 2);
    const ByteBuffer saved = checkpoint_of(server);
    Server resumed(options, model_of({0}));
    resumed.restore(CheckpointReader(saved, "saved"));
    EXPECT_FLOAT_EQ(step_towards_ten(resumed), 3) << mixing;
  }
}

TEST(CenteredClipping, BeginsAtZeroWithoutHistoryAndAfterACheckpointThatHasNone) {
  Server server(slowly_clipping({{"server.centered_clipping.history", "false"}}), model_of({0}));
  for (int round = 0; round < 2; ++round) EXPECT_FLOAT_EQ(step_towards_ten(server), 1);
  const ByteBuffer saved = checkpoint_of(server);
  Server resumed(slowly_clipping(), model_of({0}));
  resumed.restore(CheckpointReader(saved, "saved"));
  EXPECT_FLOAT_EQ(step_towards_ten(resumed), 1);
  EXPECT_FLOAT_EQ(step_towards_ten(resumed), 2);
}

TEST(CenteredClipping, RefusesAHistoryOfAnotherSize) {
  Server server(slowly_clipping(), model_of({0}));
  CheckpointWriter writer;
  server.save(writer);
  const Floats history{1, 2};
  writer.add_floats("aggregator", history);
  const ByteBuffer saved = writer.encode();
  EXPECT_THROW(server.restore(CheckpointReader(saved, "saved")), FileError);
}

// The two nearest of 0 are 0 and 1, of 1 as well (0 is first among equals), of 2: 2 and 1, and of 90: 90
// and 2.
TEST(NeighbourMixing, GivesMeansOfNeighboursToTheAggregator) {
  const std::map<std::string, std::string> keys{{"server.neighbour_mixing", "2"},
                                                {"server.aggregator", "median"}};
  const auto mixing = make_aggregator(server_options(keys));
  mixing->begin(1);
  for (const float update : {0.0F, 1.0F, 2.0F, 90.0F}) mixing->accumulate(std::span(&update, 1), 1);
  Floats result(1);
  mixing->finish(result, std::nullopt);
  EXPECT_THAT(result, ElementsAre(1)) << "the median of 0.5, 0.5, 1.5 and 46";
  EXPECT_FALSE(mixing->traits().elementwise);
}

// Equal updates are their own aggregate, whatever the method; and one that is malformed changes nothing.
TEST(EveryAggregator, KeepsWhatAllAgreeOn) {
  const Floats update{1, -2, 0.5F, 8};
  for (const std::string& name : aggregators().names()) {
    const Options options = server_options({{"server.aggregator", name}});
    const auto aggregator = aggregators().make(options);
    const auto compressor = make_no_compressor(update.size());
    aggregator->begin(update.size());
    const CompressedUpdate good = update_of(0, 1, update);
    for (int i = 0; i < 9; ++i) {
      EXPECT_TRUE(aggregator->accumulate(good.content, 1, *compressor).ok());
      EXPECT_FALSE(aggregator->accumulate(update_of(0, 1, {100, 100, 100}).content, 1, *compressor).ok());
      const float nan = std::numeric_limits<float>::quiet_NaN();
      EXPECT_FALSE(
          aggregator->accumulate(update_of(0, 1, {100, 100, 100, nan}).content, 1, *compressor).ok());
    }
    Floats result(update.size());
    aggregator->finish(result, std::nullopt);
    for (std::size_t i = 0; i < update.size(); ++i) EXPECT_NEAR(result[i], update[i], 1e-5) << name;
  }
}

// A server's shards rely on it.
TEST(EveryAggregator, WorksOnRangesWhereItSaysSo) {
  const std::vector<Floats> updates = random_updates(9, 700);
  for (const std::string& name : aggregators().names()) {
    const std::map<std::string, std::string> keys{{"server.aggregator", name}};
    Floats parts = aggregate(keys, updates, 0, 123);
    const Floats more = aggregate(keys, updates, 123);
    parts.insert(parts.end(), more.begin(), more.end());
    EXPECT_EQ(parts == aggregate(keys, updates), aggregators().make_default(name)->traits().elementwise)
        << name;
    const auto aggregator = aggregators().make_default(name);
    EXPECT_FALSE(aggregator->traits().elementwise && aggregator->state() != nullptr) << name;
  }
}

// Two of nine clients send what they like; the others agree up to small differences.
TEST(EveryAggregator, OfWholeRoundsWithstandsAFewBadUpdates) {
  std::vector<Floats> updates = random_updates(9, 300);
  for (Floats& update : updates) {
    for (float& value : update) value = 1 + 0.01F * value;
  }
  for (float& value : updates[3]) value = -1e6F;
  for (float& value : updates[7]) value = 1e6F;
  for (const std::string& name : aggregators().names()) {
    const bool withstands = aggregators().make_default(name)->traits().whole_rounds;
    const Floats result = aggregate({{"server.aggregator", name}}, updates);
    const bool near = std::ranges::all_of(result, [](float value) { return std::abs(value - 1) < 0.1; });
    EXPECT_EQ(near, withstands) << name;
  }
}

// Parameters and statistics alike, by a server that counts each update once.
TEST(Median, OfALockstepRoundMovesTheWholeModel) {
  auto model = std::make_shared<Parameters>();
  model->layout = std::make_shared<const ParameterLayout>(std::vector<TensorSpec>{
      {"w", {2}, 0, 0, TensorRole::parameter}, {"running_mean", {1}, 0, 0, TensorRole::buffer}});
  model->values = {10, 20, 30};
  const auto coordinator = make_server_coordinator(server_options({{"server.aggregator", "median"},
                                                                   {"server.weighting", "uniform"},
                                                                   {"data.clients", "3"},
                                                                   {"cohort.fraction", "1"}}),
                                                   model);
  join_all(*coordinator);
  coordinator->arrived(update_of(0, 1, {1, 2, 3}, 500), 1);
  coordinator->arrived(update_of(2, 1, {2, 1, 1}, 1), 1);
  ASSERT_NE(commit_in(coordinator->arrived(update_of(1, 1, {90, -90, 90}, 1), 1)), nullptr);
  EXPECT_THAT(coordinator->model()->values, ElementsAre(12, 21, 33));
}

}  // namespace
}  // namespace gossamer
