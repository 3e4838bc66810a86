#include <gtest/gtest.h>

#include <cmath>
#include <limits>

#include "comms/codec.h"
#include "compression/compressor.h"
#include "core/error.h"
#include "core/settings/not_covered.h"
#include "engine/site/site_privacy.h"
#include "pipeline/split/device_transport.h"
#include "pipeline/split/prediction.h"
#include "privacy/clip.h"
#include "tests/comms/scripted_transport.h"
#include "tests/pipeline/split/toy_split.h"

namespace gossamer::toy_split {
namespace {

using Keys = std::map<std::string, std::string>;

Keys with_noise(const std::string& multiplier, Keys keys = {}) {
  keys.insert({{"privacy.mechanism", "gaussian"},
               {"privacy.placement", "example"},
               {"privacy.clip_norm", "0.5"},
               {"privacy.noise_multiplier", multiplier},
               {"privacy.insecure_seed", "1"}});
  return keys;
}

std::vector<float> weights_after(Pair& pair) {
  const auto update = pair.train(pair.direct());
  std::vector<float> weights(3);
  EXPECT_TRUE(pair.edge.close(0, 1, weights).ok());
  ModelPartMap(*pair.plan.device_layout, *pair.whole).copy_to_whole(update.value().value().values, weights);
  for (std::size_t i = 0; i < weights.size(); ++i) weights[i] += pair.model.values[i];
  return weights;
}

// The text of the refusal; empty if there is none.
std::string refusal_of(const Keys& keys) {
  try {
    const Pair pair(keys);
  } catch (const ConfigError& error) {
    return error.what();
  }
  return "";
}

TEST(SplitLearning, ThreeStepsAreThoseOfSgdWhereverTheLabelsAreAndHoweverLongTheBatches) {
  for (const char* labels : {"edge", "device"}) {
    Pair pair({{"split.labels", labels}}, {1, 1001, 2500});
    const std::vector<float> weights = weights_after(pair);
    EXPECT_NEAR(weights[0], 0.855162, 2e-5) << labels;
    EXPECT_NEAR(weights[1], 0.148826, 2e-5) << labels;
    EXPECT_NEAR(weights[2], 1.929481, 2e-5) << labels;
  }
}

TEST(SplitLearning, FrozenLayersStayAndGetNoGradient) {
  Pair pair(Keys{{"split.frozen", "true"}});
  const auto update = pair.train([&](const Frame& question) {
    Frame answer = pair.edge.answer(question);
    EXPECT_EQ(answer.payload.size(), 0U);
    return answer;
  });
  EXPECT_EQ(update.value().value().values, FloatBuffer{0.0F});
}

TEST(SplitLearning, LabelsThatStayOnTheDeviceAreInNoFrame) {
  for (const auto& [labels, bytes] : {std::pair{"edge", 3 * 12U}, {"device", 3 * 8U}}) {
    Pair pair({{"split.labels", labels}}, {3});
    const auto update = pair.train([&, expected = bytes](const Frame& question) {
      EXPECT_EQ(question.payload.size(), expected);
      return pair.edge.answer(question);
    });
    EXPECT_TRUE(update.value().ok());
  }
}

TEST(SplitLearning, AModelThatIsSentAgainCallsTheEarlierAttemptOff) {
  Pair pair({}, {1, 1, 1});
  EXPECT_FALSE(pair.train([&](const Frame& question) {
    if (question.header.sequence == 2) pair.edge.open(0, 1, pair.model);
    return pair.edge.answer(question);
  }));
  EXPECT_NEAR(weights_after(pair)[1], 0.148826, 2e-5);
}

// Only the model of round 2 has an edge, which ends the run.
void expect_only_the_second_model_to_count(const std::vector<Result<Message>>& messages) {
  Pair pair({});
  ScriptedTransport transport;
  transport.inbox.assign(messages.begin(), messages.end());
  transport.on_send = [&](const Frame& frame) {
    if (frame.header.type == FrameType::activation && frame.header.round == 2)
      transport.inbox.emplace_back(Message{0, encode_finish(0, 0, "rounds", true)});
  };
  const SessionSettings settings{{0}, std::chrono::seconds(60)};
  EXPECT_EQ(serve_as_device(pair.options, pair.device, transport, settings, {}, [] { return false; }).reason,
            "rounds");
}

TEST(SplitLearning, ADeviceDoesNotWaitForTheEdgeOfAConnectionThatIsAlreadyLost) {
  const Message welcome{0, make_frame({.type = FrameType::welcome, .client = 0}, {})};
  const auto model = [](Round round) {
    return Message{0, encode_model(0, round, 0, 0, as_they_are(SharedFloats::of({1})))};
  };
  const Fault lost{FaultKind::disconnected, "the server was started again", 0};
  expect_only_the_second_model_to_count({welcome, model(1), lost, welcome, model(2)});
  expect_only_the_second_model_to_count({welcome, model(1), model(1), lost, welcome, model(2)});
}

TEST(SplitLearning, AnInvalidFrameEndsTheRoundOfItsDevice) {
  const std::vector<std::pair<std::function<void(FrameHeader&, ByteBuffer&)>, std::string>> faults{
      {[](FrameHeader&, ByteBuffer& bytes) { bytes[8] = std::byte{2}; }, "an invalid label"},
      {[](FrameHeader&, ByteBuffer& bytes) { bytes.resize(3); }, "does not fit the cut"},
      {[](FrameHeader& header, ByteBuffer&) { header.weight = 1e300; }, "do not fit their batch"},
      {[](FrameHeader& header, ByteBuffer&) { header.type = FrameType::gradient; }, "out of turn"}};
  for (const auto& fault : faults) {
    Pair pair({});
    const auto update = pair.train([&](Frame question) {
      ByteBuffer bytes(question.payload.bytes.begin(), question.payload.bytes.end());
      fault.first(question.header, bytes);
      return pair.edge.answer(make_frame(question.header, SharedBytes::of(std::move(bytes))));
    });
    EXPECT_NE(update.value().fault().reason.find(fault.second), std::string::npos) << fault.second;
    std::vector<float> upper(3);
    EXPECT_FALSE(pair.edge.close(0, 1, upper).ok());
  }
}

TEST(SplitLearning, RefusalsBeginWithTheirKey) {
  const std::vector<std::pair<Keys, std::string>> cases{
      {{{"split.cut", "a,b"}}, "split.cut"},
      {{{"split.cut", "b"}, {"split.labels", "device"}}, "split.labels"},
      {{{"split.cut", ""}, {"split.frozen", "true"}}, "split.frozen"},
      {{{"client.clip_gradients", "1"}}, "client.clip_gradients"},
      {{{"algorithm.name", "fedprox"}}, "algorithm.name"},
      {with_noise("1", {{"split.labels", "device"}}), "split.labels"},
      {with_noise("1", {{"split.exit_weight", "1"}}), "split.exit_weight"},
      {with_noise("1", {{"privacy.sampling_rate", "0.1"}}), "privacy.sampling_rate"},
      {with_noise("1", {{"data.dataset", "csv"}, {"data.missing", "drop"}}), "data.missing"},
      {with_noise("1", {{"privacy.placement", "client"}}), "privacy.placement"}};
  for (const auto& [keys, key] : cases)
    EXPECT_TRUE(refusal_of(keys).starts_with(key + " = ")) << refusal_of(keys);
}

TEST(PrivateSplit, EachEpochIsOneRelease) {
  const Options options = options_with(with_noise("1", {{"client.local_epochs", "10"}}));
  const auto accountant = make_accountants(options)();
  accountant->add(privacy_plan(options).event());
  EXPECT_NEAR(accountant->epsilon(1e-5), 19.05, 0.01);
  EXPECT_TRUE(options.flag("split.frozen"));
  EXPECT_TRUE(is_not_covered(options, "labels"));
}

TEST(PrivateSplit, ASiteWithPrivacyKeysHasToGiveTheCutToo) {
  Options adopted = options_with(with_noise("1"));
  adopted.set("privacy.insecure_seed", "-1");
  Options given(full_schema());
  given.set("privacy.placement", "example");
  EXPECT_THROW(check_site_privacy(given, adopted), ConfigError);
  given.set("split.cut", "a");
  EXPECT_NO_THROW(check_site_privacy(given, adopted));
  EXPECT_NE(accepted_guarantee(adopted).find("not its label"), std::string::npos);
}

TEST(PrivateSplit, TextIsRefused) {
  const ExampleShape text{.kind = FeatureKind::tokens, .features = {kWidth}, .labels = kWidth};
  EXPECT_NO_THROW(SplitPlan(options_with({}), outline(), text));
  EXPECT_THROW(SplitPlan(options_with(with_noise("1")), outline(), text), ConfigError);
}

TEST(PrivateSplit, EachExampleIsClippedByItself) {
  const PrivacyPlan plan = privacy_plan(options_with(with_noise("0")));
  const std::vector<float> rows{300, -400, 0.1F, 0.2F, std::numeric_limits<float>::infinity(), 1};
  Scaling lower({0, 1});
  const FloatBuffer sent =
      private_activations(lower, {3, rows}, kWidth, plan, *make_noise_source(plan, 0, 1));
  const std::vector<float> expected{0.3F, -0.4F, 0.1F, 0.2F, 0, 0};
  for (std::size_t i = 0; i < expected.size(); ++i) EXPECT_NEAR(sent[i], expected[i], 1e-6) << i;
  EXPECT_LE(norm_for(NoiseKind::gaussian, std::span(sent).first(kWidth)), 0.5);
}

TEST(PrivateSplit, FramesHaveFreshNoiseOfTwiceTheClipNormAndTheUpdateIsZero) {
  Pair pair(with_noise("3", {{"client.lr", "1e-6"}}), {1000, 1000, 1000});
  CutFrameCodec wire(pair.options, pair.plan.shape, CutFrameCodec::Side::edge);
  double squares = 0;
  std::vector<float> firsts;
  const auto update = pair.train([&](const Frame& question) {
    const auto content = wire.unpack(question, CutFrameCodec::Coding::activations, kWidth, true);
    const std::span<const float> values = content.value().values.values;
    for (std::size_t i = 0; i < values.size(); ++i)
      squares += std::pow(values[i] - (i % 2 == 0 ? 0.5 : 0), 2);
    firsts.push_back(values[0]);
    return pair.edge.answer(question);
  });
  EXPECT_NEAR(std::sqrt(squares / 6000), 3 * 2 * 0.5, 0.1);
  EXPECT_NE(firsts.at(0), firsts.at(1));
  EXPECT_EQ(update.value().value().values, FloatBuffer{0.0F});
}

TEST(EarlyExit, EntropyIsInNaturalLogarithms) {
  EXPECT_NEAR(entropy_of(std::vector{std::log(0.9F), std::log(0.05F), std::log(0.05F)}), 0.394398, 1e-6);
  EXPECT_EQ(entropy_of(std::vector{3e38F, -3e38F}), 0);
  EXPECT_TRUE(std::isinf(entropy_of(std::vector{1.0F, std::nanf("")})));
}

TEST(EarlyExit, TheThresholdLetsMostExamplesExitWithinTheLoss) {
  const std::vector<ExitTrial> trials{{0.9, false, true}, {0.1, true, true}, {0.3, false, true},
                                      {0.5, true, false}, {0.7, true, true}, {0.7, false, true}};
  EXPECT_DOUBLE_EQ(choose_exit_threshold(trials, 0), 0.6);  // equal entropies exit together
  EXPECT_DOUBLE_EQ(choose_exit_threshold(trials, 0.2), 0.8);
  EXPECT_GT(choose_exit_threshold(trials, 1), 0.9);
  EXPECT_EQ(choose_exit_threshold({{0, false, true}}, 0), 0);
  EXPECT_GT(choose_exit_threshold({{0, true, true}}, 0), 0);
}

TEST(EarlyExit, OnlyUnsureExamplesCrossTheCut) {
  const Pair pair({});
  auto upper = std::make_unique<Scaling>(pair.plan.upper);
  upper->values()[0] = -1;
  EdgePredictor edge(pair.options, pair.plan, std::move(upper), 7);
  const auto device_with = [&](std::uint64_t identity) {
    DeviceStages stages = pair.stages();
    stages.exit = std::make_unique<Scaling>(BlockRange{0, 1});
    return DevicePredictor(pair.options, pair.plan, std::move(stages), identity,
                           [&](const Frame& question) { return edge.answer(question); });
  };
  const std::vector<float> rows{9, 0, 1, 1.5F, 0, 8};
  DevicePredictor device = device_with(7);
  EXPECT_EQ(device.predict({3, rows}, 0.1), (FloatBuffer{9, 0, -1, -1.5F, 0, 8}));
  EXPECT_EQ(device.counts().exits, 2);
  EXPECT_EQ(device.counts().bytes_up, kFrameHeaderBytes + kWidth * sizeof(float));
  EXPECT_THROW(device_with(8).predict({3, rows}, 0.1), RunError);
}

TEST(EarlyExit, CompressionLetsNoExampleChangeAnother) {
  const Pair pair(Keys{{"split.compression", "top_k"}, {"split.density", "0.5"}});
  EdgePredictor edge(pair.options, pair.plan, std::make_unique<Scaling>(pair.plan.upper), 7);
  DevicePredictor device(pair.options, pair.plan, pair.stages(), 7,
                         [&](const Frame& question) { return edge.answer(question); });
  EXPECT_EQ(device.predict({2, std::vector<float>{9, 8, 1, 2}}, 0), (FloatBuffer{9, 0, 0, 2}));
}

}  // namespace
}  // namespace gossamer::toy_split
