// Peers that step together and compress their gradients.
#include "client/trainers/exchange/gradient_compression.h"

#include <gtest/gtest.h>

#include <thread>

#include "client/trainers/rules/training_checks.h"
#include "comms/collectives/in_process_link.h"
#include "core/error.h"
#include "sync_sgd_support.h"

namespace gossamer {
namespace {

using testing::make_options;
using testing::Settings;
using testing::Together;

constexpr std::size_t kLongest = 3000;

Options options_for(const std::string& method) {
  return make_options({{"algorithm.name", "sync_sgd"}, {"compression.up", method}, {"model.name", "mlp"}});
}

class OnePeer {
 public:
  explicit OnePeer(const std::string& method)
      : options_(options_for(method)),
        model_(make_model(options_, testing::patterns(1, 1)->shape())),
        compression_(options_, *model_, {}, kLongest) {}

  // The first part of the last tensor but one: the output layer's weight.
  std::vector<float> message(float scale) {
    const TensorSpec& weight = model_->layout()->tensors()[4];
    std::vector<float> gradient(weight.size);
    for (std::size_t i = 0; i < gradient.size(); ++i) gradient[i] = scale * std::sin(static_cast<float>(i));
    std::vector<float> bytes(compression_.message_floats(weight.offset));
    compression_.encode(weight.offset, gradient, bytes);
    std::vector<float> decoded(gradient.size());
    EXPECT_TRUE(compression_.sum(weight.offset, bytes, decoded));
    return decoded;
  }
  GradientCompression& compression() { return compression_; }

 private:
  Options options_;
  std::unique_ptr<Model> model_;
  GradientCompression compression_;
};

TEST(GradientCompression, TakesUpWhatMessagesHaveLeftOut) {
  OnePeer peer("one_bit");
  TrainingState state;
  peer.compression().begin_round(0, 1, state);
  std::vector<float> sum(2000);
  constexpr int kMessages = 100;
  for (int i = 0; i < kMessages; ++i) {
    const auto decoded = peer.message(1);
    ASSERT_EQ(decoded.size(), sum.size());
    for (std::size_t j = 0; j < sum.size(); ++j) sum[j] += decoded[j];
  }
  for (std::size_t j = 0; j < sum.size(); ++j)
    ASSERT_NEAR(sum[j] / kMessages, std::sin(static_cast<float>(j)), 0.1F);
}

TEST(GradientCompression, GoesOnFromTheClientsState) {
  for (const char* method : {"one_bit", "terngrad", "powersgd"}) {
    OnePeer whole(method), first(method), second(method);
    TrainingState kept, handed;
    whole.compression().begin_round(3, 1, kept);
    first.compression().begin_round(3, 1, handed);
    whole.message(1);
    first.message(1);
    whole.compression().end_round(kept);
    first.compression().end_round(handed);
    whole.compression().begin_round(3, 2, kept);
    second.compression().begin_round(3, 2, handed);
    EXPECT_TRUE(handed.empty());
    EXPECT_EQ(whole.message(0.5), second.message(0.5)) << method;
  }
}

TEST(GradientCompression, RefusesAnotherModelsState) {
  OnePeer peer("one_bit");
  TrainingState state{FloatBuffer(7)};
  EXPECT_THROW(peer.compression().begin_round(0, 1, state), FileError);
}

TEST(GradientCompression, NeedsMessagesOfFixedLength) {
  Options varying = options_for("top_k");
  check_training(varying, *algorithms().make(varying));
  varying.set("compression.all_reduce", "auto");
  EXPECT_THROW(check_training(varying, *algorithms().make(varying)), ConfigError);
  EXPECT_FALSE(compresses_gradients(options_for("none")));
  EXPECT_TRUE(compresses_gradients(options_for("int8")));
}

TEST(SyncSgdCompressed, StaysCloseToPlainStepsAndTheSameEverywhere) {
  const auto topology = testing::topology_named("ring");
  const auto train = [&](const char* method) {
    const Together together{
        .sizes = {6, 7, 5},
        .given = {{"model.name", "mlp"}, {"client.lr", "0.1"}, {"compression.up", method}}};
    std::vector<Update> updates(3);
    {
      std::vector<std::jthread> threads;
      for (auto& link : make_in_process_links(*topology, 3)) {
        threads.emplace_back([&, held = std::move(link)]() mutable {
          const auto all_reduce = make_all_reduce(*topology, std::move(held));
          updates[static_cast<std::size_t>(all_reduce->self())] =
              together.train_peer(*all_reduce, *topology, kLongest);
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

// Parts of 1,800 floats leave one row of the output layer over, which is the first part in the memory.
TEST(GradientCompression, CompressesAShortPartAndTakesAStoredMemoryWithoutIt) {
  Options options = options_for("one_bit");
  const auto model = make_model(options, testing::patterns(1, 1)->shape());
  const auto& tensors = model->layout()->tensors();
  options.set("compression.skip", tensors[0].name + "," + tensors[2].name);
  GradientCompression compression(options, *model, {}, 1800);
  EXPECT_LT(compression.message_floats(tensors[4].offset + 1800), 20U);

  const FloatBuffer moment(model->layout()->parameter_count(), 7.0F);
  TrainingState state{FloatBuffer(moment.size(), 0.0F), moment};
  std::fill_n(state[0].begin(), 1800, 3.0F);
  for (const Round round : {2, 3}) {
    compression.begin_round(0, round, state);
    EXPECT_EQ(state, TrainingState{moment});
    compression.end_round(state);
    for (std::size_t i = 0; i < 2100; ++i) ASSERT_EQ(state[0][1 + i], i >= 200 && i < 2000 ? 3 : 0) << i;
  }
}

}  // namespace
}  // namespace gossamer
