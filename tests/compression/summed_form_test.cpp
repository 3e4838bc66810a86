#include "compression/summed_form.h"

#include <cmath>

#include "core/error.h"
#include "tests/compression/messages.h"

namespace gossamer {
namespace {

Options seeded_options(const Keys& keys) {
  auto schema = std::make_shared<OptionSchema>();
  add_compression_options(*schema);
  schema->add(integer_option("run.seed", 1, ""));
  Options options(schema);
  for (const auto& [key, value] : keys) options.set(key, value);
  return options;
}

// 1,000 floats for the method, 10 that are too few for it, 300 that stay, and 4 statistics.
ParameterLayout mixed_layout() {
  return ParameterLayout({{"fc.weight", {40, 25}, 0, 0, TensorRole::parameter},
                          {"fc.bias", {10}, 0, 0, TensorRole::parameter},
                          {"own.weight", {300}, 0, 0, TensorRole::parameter, true},
                          {"norm.running_var", {4}, 0, 0, TensorRole::buffer}});
}

TEST(SummedForm, TheSumOfPayloadsIsThePayloadOfTheSumOrTheMethodIsRefused) {
  const ParameterLayout layout = mixed_layout();
  std::vector<std::string> summable;
  for (const std::string& name : up_compressors().names()) {
    const Options options = seeded_options({{"compression.up", name}});
    if (const auto reason = why_not_summable(options)) {
      EXPECT_TRUE(reason->starts_with("compression.up = " + name + ": not linear")) << *reason;
      EXPECT_THROW(make_summed_form(options, layout), ConfigError);
      continue;
    }
    summable.push_back(name);
    const auto form = make_summed_form(options, layout);
    FloatBuffer packed_sum(form->layout().size(), 0.0F), sum(layout.size(), 0.0F);
    for (std::uint64_t client = 0; client < 3; ++client) {
      FloatBuffer state(form->state_floats(), 0.0F);
      const FloatBuffer packed = form->pack(normal_floats(layout.size(), client), state, 7);
      const FloatBuffer alone = form->unpack(packed, 7);
      for (std::size_t i = 0; i < packed.size(); ++i) packed_sum[i] += packed[i];
      for (std::size_t i = 0; i < sum.size(); ++i) sum[i] += alone[i];
    }
    EXPECT_LT(distance(form->unpack(packed_sum, 7), sum), 1e-6 * std::sqrt(squares(sum))) << name;
    EXPECT_EQ(form->layout().size(), name == "none" ? layout.size() : 100 + 10 + 4) << name;
  }
  EXPECT_EQ(summable, (std::vector<std::string>{"none", "random_k", "low_rank", "random_mask"}));
}

TEST(SummedForm, TheServerGetsAllButTheResidualWithOtherDrawsInEachRound) {
  const ParameterLayout layout = mixed_layout();
  const FloatBuffer update = normal_floats(layout.size());
  for (const char* name : {"random_k", "low_rank", "random_mask"}) {
    const auto form = make_summed_form(
        seeded_options({{"compression.up", name}, {"compression.error_feedback", "on"}}), layout);
    ASSERT_EQ(form->state_floats(), 1000U);
    FloatBuffer residual(1000, 0.0F), received(layout.size(), 0.0F);
    for (Round round = 1; round <= 100; ++round) {
      const FloatBuffer sent = round == 1 ? update : FloatBuffer(layout.size(), 0.0F);
      const FloatBuffer part = form->unpack(form->pack(sent, residual, round), round);
      for (std::size_t i = 0; i < part.size(); ++i) received[i] += part[i];
    }
    EXPECT_LT(squares(residual), 1) << name;
    for (std::size_t i = 0; i < layout.size(); ++i) {
      const bool is_personal = i >= 1010 && i < 1310;
      ASSERT_NEAR(received[i] + (i < 1000 ? residual[i] : 0), is_personal ? 0 : update[i], 1e-5) << name << i;
    }
  }
}

TEST(SummedForm, NamesTheTensorThatIsNotFinite) {
  const auto form = make_summed_form(seeded_options({{"compression.up", "random_k"}}), mixed_layout());
  FloatBuffer update = normal_floats(mixed_layout().size());
  update[1003] = std::nanf("");
  try {
    form->pack(update, {}, 1);
    FAIL();
  } catch (const RunError& error) {
    EXPECT_TRUE(std::string(error.what()).starts_with("fc.bias: "));
  }
}

}  // namespace
}  // namespace gossamer
