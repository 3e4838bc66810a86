// Peers that step together and compress their gradients.
#include <gtest/gtest.h>

#include <thread>

#include "client/trainers/rules/training_rules.h"
#include "comms/collectives/in_process_link.h"
#include "core/error.h"
#include "core/settings/gradient_exchange.h"
#include "peers/means/gathered_residuals.h"
#include "peers/means/gradient_buckets.h"
#include "sync_sgd_support.h"

namespace gossamer {
namespace {

using testing::make_options;
using testing::Settings;
using testing::Together;

constexpr std::size_t kLongest = 3000;

// The means of all peers of a ring, for an MLP whose tensor 4 is the output layer's weight, of 10 by 200.
struct GradientPeers {
  GradientPeers(int peers, const Settings& given, const std::vector<std::size_t>& factored = {})
      : options(make_options({{"algorithm.name", "sync_sgd"}, {"model.name", "mlp"}})) {
    for (const auto& [key, value] : given) options.set(key, value);
    layout = make_model(options, testing::patterns(1, 1)->shape())->layout();
    means.resize(static_cast<std::size_t>(peers));
    if (!compresses_gradients(options)) return;
    if (may_use_stripes(options)) ring->link_all_ranks();
    const bool is_auto = options.text("compression.all_reduce") == "auto";
    options = gradient_compressor_options(options);
    buckets =
        gradient_buckets(options, *layout, *ring, peers, kLongest, [](const TensorSpec&) { return false; });
    for (Rank rank = 0; rank < peers; ++rank)
      means[static_cast<std::size_t>(rank)] = make_gradient_means(
          options, *layout, buckets, is_auto ? std::optional(factored) : std::nullopt, *ring, rank, peers);
  }

  // Returns the sum of a step in which value i of each peer's gradient is scale * sin(i).
  FloatBuffer step(float scale) {
    FloatBuffer total(layout->parameter_count(), 0.0F);
    for (const GradientBucket& bucket : buckets) {
      std::vector<Routes> routes;
      std::vector<MessageHandler*> handlers;
      for (const auto& peer : means) {
        const std::span<float> room = peer->room(bucket.offset, bucket.layout.parameter_count());
        for (std::size_t i = 0; i < room.size(); ++i)
          room[i] = scale * std::sin(static_cast<float>(bucket.offset + i));
        for (std::size_t i = bucket.layout.tensors().size() - 1; i-- > 0;) {
          const auto collective = peer->written(bucket.offset + bucket.layout.tensors()[i].offset, true);
          if (!collective) continue;
          routes.push_back(collective->routes);
          handlers.push_back(&collective->handler);
        }
      }
      EXPECT_TRUE(exchange_in_process(
          routes, handlers, [](Rank, Rank, std::size_t) {}, [] {}));
      const auto use = [&](std::size_t offset, std::span<const float> sum) {
        std::ranges::copy(sum, total.data() + offset);
      };
      for (const auto& peer : means) EXPECT_TRUE(peer->finish(bucket.offset, use, {}));
    }
    return total;
  }

  const std::unique_ptr<Topology> ring = testing::topology_named("ring");
  Options options;
  std::shared_ptr<const ParameterLayout> layout;
  std::vector<GradientBucket> buckets;
  std::vector<std::shared_ptr<GradientMeans>> means;
};

TEST(GradientMeans, TakeUpWhatMessagesHaveLeftOut) {
  GradientPeers peer(1, {{"compression.up", "one_bit"}});
  TrainingState state;
  peer.means[0]->begin_round(0, 1, state);
  const TensorSpec& weight = peer.layout->tensors()[4];
  std::vector<float> sum(weight.size);
  constexpr int kMessages = 100;
  for (int i = 0; i < kMessages; ++i) {
    const FloatBuffer decoded = peer.step(1);
    for (std::size_t j = 0; j < sum.size(); ++j) sum[j] += decoded[weight.offset + j];
  }
  for (std::size_t j = 0; j < sum.size(); ++j)
    ASSERT_NEAR(sum[j] / kMessages, std::sin(static_cast<float>(weight.offset + j)), 0.1F);
}

TEST(GradientMeans, GoOnFromTheClientsState) {
  for (const char* method : {"one_bit", "terngrad", "powersgd", "top_k"}) {
    for (const char* form : {"auto", "fitted"}) {
      const Settings given{{"compression.up", method}, {"compression.all_reduce", form}};
      GradientPeers whole(1, given), second(1, given);
      TrainingState kept;
      whole.means[0]->begin_round(3, 1, kept);
      whole.step(1);
      whole.means[0]->end_round(kept);
      TrainingState handed = kept;
      whole.means[0]->begin_round(3, 2, kept);
      second.means[0]->begin_round(3, 2, handed);
      EXPECT_EQ(whole.step(0.5), second.step(0.5)) << method << ' ' << form;
    }
  }
}

TEST(GradientMeans, RefuseAnotherModelsState) {
  const GradientPeers peer(1, {{"compression.up", "one_bit"}});
  TrainingState state{{Kept::residual, FloatBuffer(7, 0.0F)}};
  EXPECT_THROW(peer.means[0]->begin_round(0, 1, state), FileError);
}

TEST(SyncSgdCompressed, StaysCloseToPlainStepsAndTheSameEverywhere) {
  const auto topology = testing::topology_named("ring");
  const auto train = [&](const char* method) {
    const Together together{
        .sizes = {6, 7, 5},
        .given = {{"model.name", "mlp"}, {"client.lr", "0.1"}, {"compression.up", method}}};
    const GradientPeers peers(3, {{"compression.up", method}});
    std::vector<Update> updates(3);
    {
      std::vector<std::jthread> threads;
      for (auto& link : make_in_process_links(*topology, 3)) {
        threads.emplace_back([&, held = std::move(link)]() mutable {
          const auto all_reduce = make_all_reduce(*topology, std::move(held));
          updates[static_cast<std::size_t>(all_reduce->self())] = together.train_peer(
              *all_reduce, *topology, kLongest, peers.means[static_cast<std::size_t>(all_reduce->self())]);
        });
      }
    }
    EXPECT_EQ(updates[1].values, updates[0].values);
    EXPECT_EQ(updates[2].values, updates[0].values);
    return updates[0].values;
  };
  const FloatBuffer plain = train("none");
  for (const char* method : {"fp16", "int8"}) {
    const FloatBuffer compressed = train(method);
    double difference = 0, length = 0;
    for (std::size_t i = 0; i < plain.size(); ++i) {
      difference += std::pow(static_cast<double>(compressed[i] - plain[i]), 2);
      length += std::pow(static_cast<double>(plain[i]), 2);
    }
    EXPECT_GT(difference, 0) << method;
    EXPECT_LT(std::sqrt(difference / length), 0.05) << method;
  }
}

// Parts of 7 KiB cut the output layer's weight after row 8, and its last part is stored first. The first two
// weights have no residuals: one is skipped, and one travelled as factors.
TEST(GatheredResiduals, KeepTheirPlacesInBothFormats) {
  const auto tensors = GradientPeers(1, {}).layout->tensors();
  const Settings given{{"compression.up", "one_bit"},
                       {"compression.all_reduce", "auto"},
                       {"compression.min_size", "512"},
                       {"algorithm.sync_sgd.bucket_kb", "7"},
                       {"compression.skip", tensors[0].name}};
  for (const bool has_short_parts : {true, false}) {
    GradientPeers peer(1, given, {tensors[2].offset});
    const FloatBuffer moment(peer.layout->parameter_count(), 7.0F);
    TrainingState state{{Kept::moments, moment}};
    FloatBuffer& stored = state[has_short_parts ? Kept::short_part_residuals : Kept::part_residuals];
    stored.assign(has_short_parts ? 400 : 0, 2.0F);
    stored.resize(stored.size() + 1600, 3.0F);
    stored.resize(moment.size(), 0.0F);
    for (const Round round : {2, 3}) {
      peer.means[0]->begin_round(0, round, state);
      peer.means[0]->end_round(state);
      FloatBuffer expected(tensors[2].size, 0.0F);
      expected.resize(expected.size() + 1600, 3.0F);
      expected.resize(expected.size() + 400, has_short_parts ? 2.0F : 0.0F);
      EXPECT_EQ(state, (TrainingState{{Kept::residual, expected}, {Kept::moments, moment}}))
          << has_short_parts << ", round " << round;
    }
  }
}

// Both forms compress means of several peers, in whose residual a value would count for each of them.
TEST(GatheredResiduals, CountOnceInRingsAndStripes) {
  for (const auto& [method, form] :
       {std::pair{"fp16", MeanForm::reduce_scatter}, {"qsgd", MeanForm::stripes}}) {
    GradientPeers peers(6, {{"compression.up", method},
                            {"compression.error_feedback", "on"},
                            {"compression.all_reduce", "auto"},
                            {"compression.min_size", "1"}});
    for (const GradientBucket& bucket : peers.buckets) ASSERT_EQ(bucket.form, form);
    float residual = 0;
    for (const auto& peer : peers.means) {
      TrainingState state{{Kept::part_residuals, FloatBuffer(peers.layout->parameter_count(), ++residual)}};
      peer->begin_round(0, 2, state);
    }
    for (const float sum : peers.step(0)) ASSERT_NEAR(sum, 1 + 2 + 3 + 4 + 5 + 6, 0.05) << method;
  }
}

}  // namespace
}  // namespace gossamer
