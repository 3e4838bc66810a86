#include "client/updates/model_decoder.h"

#include <gmock/gmock.h>

#include <array>

#include "tests/client/pruned_support.h"

namespace gossamer::sessions {
namespace {

using ::testing::ElementsAre;
using ::testing::ElementsAreArray;
using ::testing::HasSubstr;

struct Decoding {
  explicit Decoding(Keys keys)
      : options(options_of(std::move(keys))),
        decoder(options, matrix_layout(), plan,
                sends_differences(options) ? std::make_shared<ReceivedModels>(options, plan) : nullptr) {}

  Result<SumRequest> decode(const Compressed& model, Round round = 1, std::uint64_t base = 0) {
    work = {.round = round, .terms = {.task = phase != nullptr ? task : WorkTerms::kTrain}};
    return decoder.decode({encode_model(7, round, 0, base, model, work.terms), {}}, phase, work);
  }
  std::string refusal(const Compressed& model, Round round = 1, std::uint64_t base = 0) {
    const auto decoded = decode(model, round, base);
    return decoded ? "" : decoded.fault().reason;
  }

  Options options;
  ShardPlan plan{*matrix_layout(), 1};
  ModelDecoder decoder;
  const PhaseHandler* phase = nullptr;
  std::int64_t task = WorkTerms::kEvaluate;
  Assignment work;
};

Compressed with_sum(const Compressed& content) {
  return {content.elements, SumRequest{content.payload}.encode()};
}

const PhaseHandler kEvaluation{.subject = "an evaluation"};

TEST(ModelDecoder, RefusesWhatIsNoWholeModel) {
  Decoding site(Keys{});
  EXPECT_THAT(site.refusal(content_of(kModel), 1, 5), HasSubstr("models are sent whole"));
  EXPECT_THAT(site.refusal(content_of({1, 2})), HasSubstr("for 4 floats"));
  const Frame frame = request(0, 1).first;
  EXPECT_THAT(site.decoder.decode({frame, {frame}}, nullptr, site.work).fault().reason, HasSubstr("ranges"));
}

TEST(ModelDecoder, UnpacksAPrunedModelAndRemembersItsMask) {
  Decoding site(pruned_keys());
  const auto packing = packing_of({1, 0, 0, 1});
  ASSERT_TRUE(site.decode(packing->with_mask(content_of({5, 6}))));
  EXPECT_THAT(site.work.model.values, ElementsAre(5, 0, 0, 6));
  ASSERT_TRUE(site.decode(packing->with_id(content_of({7, 8})), 2));
  EXPECT_THAT(site.work.model.values, ElementsAre(7, 0, 0, 8));
  EXPECT_EQ(site.work.mask->flags(), packing->mask()->flags());
  EXPECT_EQ(site.work.packing->id(), packing->id());

  ASSERT_TRUE(site.decode(content_of(kModel), 3));
  EXPECT_THAT(site.work.model.values, ElementsAreArray(kModel));
  EXPECT_EQ(site.work.mask, nullptr);
}

TEST(ModelDecoder, HoldsTheLastTwoMasksUntilItsServerGoesBack) {
  Decoding site(pruned_keys());
  const std::array masks{packing_of({1, 1, 0, 0}), packing_of({1, 0, 1, 0}), packing_of({1, 0, 0, 1})};
  const Compressed kept = content_of({5, 6});
  Round round = 0;
  for (const auto& mask : masks) ASSERT_TRUE(site.decode(mask->with_mask(kept), ++round));
  EXPECT_EQ(site.refusal(masks[0]->with_id(kept)), "a pruned model whose mask is not held here");
  EXPECT_TRUE(site.decode(masks[2]->with_id(kept), 3));
  site.decoder.rewind(0, 2);
  EXPECT_EQ(site.refusal(masks[2]->with_id(kept), 3), "a pruned model whose mask is not held here");
  EXPECT_TRUE(site.decode(masks[1]->with_id(kept), 2));
}

TEST(ModelDecoder, RefusesInvalidPrunedModels) {
  Decoding site(pruned_keys());
  const auto packing = packing_of({1, 0, 0, 1});
  const Compressed kept = content_of({5, 6}), model = packing->with_mask(kept);
  EXPECT_THAT(site.refusal(kept), HasSubstr("names no mask"));
  ByteBuffer renamed(model.payload.bytes.begin(), model.payload.bytes.end());
  renamed.back() ^= std::byte{1};
  EXPECT_THAT(site.refusal({2, SharedBytes::of(std::move(renamed))}), HasSubstr("the id of another one"));
  EXPECT_THAT(site.refusal(packing->with_mask(content_of({5, 6, 7}))), HasSubstr("for 2 floats"));
  EXPECT_THAT(site.refusal(model, 1, 5), HasSubstr("models are sent whole"));
}

TEST(ModelDecoder, OnlyTheSumOfAPhaseIsBoundToTheBytesOfTheMask) {
  Decoding site(pruned_keys(summed_keys()));
  const auto packing = packing_of({1, 0, 0, 1});
  const Compressed kept = content_of({5, 6}), masked = packing->with_mask(kept);
  EXPECT_THAT(site.decode(packing->with_mask(with_sum(kept))).value().content.bytes,
              ElementsAreArray(kept.payload.bytes));
  EXPECT_THAT(site.work.model.values, ElementsAre(5, 0, 0, 6));
  site.phase = &kEvaluation;
  EXPECT_THAT(site.decode(with_sum(masked)).value().content.bytes, ElementsAreArray(masked.payload.bytes));
  EXPECT_THAT(site.work.model.values, ElementsAre(5, 0, 0, 6));
}

TEST(ModelDecoder, ASumIsBoundToTheModelThatADifferenceMakes) {
  Decoding site(summed_keys({{"compression.down", "fp16"}, {"compression.down_form", "difference"}}));
  ASSERT_TRUE(site.decode(with_sum(content_of(kModel))));
  Rng rng(1, Purpose::test);
  const Compressed step = down_compressors()
                              .make(site.options, *matrix_layout())
                              ->compress(SharedFloats::of(FloatBuffer(4, 1.0F)), {}, {}, rng);
  const Compressed next = content_of({2, 3, 4, 5});
  EXPECT_THAT(site.decode(with_sum(step), 2, mark_of(kModel)).value().content.bytes,
              ElementsAreArray(next.payload.bytes));
}

TEST(ModelDecoder, RefusesRequestsBesideASecureSum) {
  Decoding site(summed_keys());
  EXPECT_THAT(site.refusal(content_of({1})), HasSubstr("without the terms of a secure aggregation"));
  site.phase = &kEvaluation;
  site.task = kPhase;
  EXPECT_THAT(site.refusal(with_sum(content_of(kModel))), HasSubstr("which no secure aggregation takes"));
}

}  // namespace
}  // namespace gossamer::sessions
