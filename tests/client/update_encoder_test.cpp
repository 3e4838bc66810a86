#include "client/updates/update_encoder.h"

#include <gmock/gmock.h>

#include "client/state/client_states.h"
#include "compression/structured_updates.h"
#include "core/notes/skip.h"
#include "tests/client/pruned_support.h"

namespace gossamer::sessions {
namespace {

struct Encoding {
  explicit Encoding(Keys keys)
      : options(options_of(std::move(keys))),
        encoder(make_update_encoder(options, matrix_layout(), ShardPlan(*matrix_layout(), 1), {})) {}

  Result<CompressedUpdate> encode(const Assignment& work) const {
    ClippedUpdate clipped = make_clipper(options, *matrix_layout())->clip(update_of());
    return encoder->encode(work, make_mechanism(options, *matrix_layout())->privatize(std::move(clipped)));
  }
  // The update as a server with this compressor reads it.
  Floats read_by(const Compressor& compressor, const Assignment& work) const {
    Floats values(kStep.size());
    EXPECT_TRUE(compressor.decompress(encode(work).value().content, values));
    return values;
  }

  Options options;
  std::unique_ptr<UpdateEncoder> encoder;
};

TEST(UpdateEncoder, EachUpdateTravelsUnderTheMaskOfItsOwnAssignment) {
  const Encoding site(pruned_keys());
  Assignment first{.packing = packing_of({1, 0, 0, 1})}, second{.packing = packing_of({0, 1, 1, 0})};
  ASSERT_FALSE(site.encoder->prepare(first, {}));
  ASSERT_FALSE(site.encoder->prepare(second, {}));
  EXPECT_EQ(site.read_by(*make_packed_compressor(site.options, *first.packing), first),
            (Floats{0.5F, 0, 0, 2}));
  EXPECT_EQ(site.read_by(*make_no_compressor(kStep.size()), {}), kStep);
  EXPECT_EQ(site.read_by(*make_packed_compressor(site.options, *second.packing), second),
            (Floats{0, -1, 0.25F, 0}));
}

TEST(UpdateEncoder, AStructuredUpdateTravelsUnderTheMaskThatTrainingWasGiven) {
  const Encoding site(Keys{{"pruning.method", "structured_updates"}});
  const auto server = make_update_compressor(site.options, *matrix_layout());
  for (Round round = 1; round <= 9; ++round) {
    Assignment work{.round = round};
    ASSERT_FALSE(site.encoder->prepare(work, {}));
    ASSERT_EQ(work.mask->kept(), 2U);
    Floats inside = kStep;
    work.mask->clear_outside(inside);
    EXPECT_EQ(site.read_by(*server, work), inside);
  }
  Assignment question{.terms = {.task = WorkTerms::kEvaluate}};
  ASSERT_FALSE(site.encoder->prepare(question, {}));
  EXPECT_EQ(question.mask, nullptr);
}

TEST(UpdateEncoder, ResidualsHaveTheSizeOfThePrunedModel) {
  const Encoding site(pruned_keys({{"compression.up", "top_k"}, {"compression.min_size", "1"}}));
  ASSERT_TRUE(site.encoder->keeps_state());
  ClientState state;
  ASSERT_TRUE(site.encode({.state = &state}));
  EXPECT_EQ(state.compression.size(), 4U);
  ASSERT_TRUE(site.encode({.state = &state, .packing = packing_of({1, 0, 0, 1})}));
  EXPECT_EQ(state.compression.size(), 2U);
}

// Of seven floats, the second shard has three: fewer than compression.min_size.
TEST(UpdateEncoder, SendsAStoredResidualThatLacksAShortPiece) {
  const Options options = options_of(
      {{"compression.up", "fp16"}, {"compression.error_feedback", "on"}, {"compression.min_size", "4"}});
  const auto layout = std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"weight", {7}, 0, 0, TensorRole::parameter}});
  const ShardPlan plan(*layout, 2);
  auto zeros = update_of();
  zeros.values.assign(7, 0.0F);
  const FloatBuffer stored{1, 2, 3, 4};
  CheckpointWriter writer;
  writer.add_pod("clients", ClientId{0});
  writer.add_pod("client vectors", std::uint64_t{0});
  writer.add_floats("client 0 residual", stored);
  const ByteBuffer file = writer.encode();
  Options sharded = options;
  sharded.set("server.shards", "2");
  ClientStates states;
  states.load(CheckpointReader(file, "file"), sharded, *layout);
  ClientState& state = states.borrow(0);
  const auto sent = make_update_encoder(options, layout, plan, {})
                        ->encode({.state = &state},
                                 make_mechanism(options, *layout)
                                     ->privatize(make_clipper(options, *layout)->clip(std::move(zeros))));
  Floats first(4);
  ASSERT_TRUE(up_compressors().make(options, plan.layout(0))->decompress(sent.value().content, first));
  EXPECT_EQ(first, (Floats{1, 2, 3, 4}));
  EXPECT_EQ(state.compression, FloatBuffer(7, 0.0F));
}

TEST(UpdateEncoder, OnlyASecureSumConcealsTheReasonOfAFailure) {
  const Fault failure{FaultKind::failed, "no examples"};
  EXPECT_EQ(Encoding(Keys{}).encoder->encode({}, failure).fault().reason, failure.reason);
  const Encoding site(summed_keys());
  EXPECT_THAT(site.encoder->encode({}, failure).fault().reason,
              ::testing::Not(::testing::HasSubstr(failure.reason)));
  EXPECT_TRUE(is_skip(site.encoder->encode({}, skipped()).fault()));
  EXPECT_FALSE(is_skip({skipped().kind, skipped().reason}));
}

TEST(UpdateEncoder, NoUpdateLeavesWithoutItsSecureSum) {
  const Encoding site(summed_keys());
  Assignment work{.round = 1};
  EXPECT_TRUE(reason_of_decline(site.encoder->prepare(work, {}).value().content.payload.bytes));
  EXPECT_THROW(static_cast<void>(site.encode(work)), std::logic_error);
}

}  // namespace
}  // namespace gossamer::sessions
