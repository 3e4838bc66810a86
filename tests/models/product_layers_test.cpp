#include <gtest/gtest.h>
#include <hwy/targets.h>
#include <torch/torch.h>

#include <cmath>
#include <functional>
#include <thread>

#include "models/kernels/attention.h"
#include "models/kernels/attention_kernels.h"
#include "models/kernels/channels_last.h"
#include "models/kernels/fused_attention.h"
#include "models/kernels/group_norm.h"
#include "models/kernels/matrix_product.h"
#include "models/kernels/product_kernels.h"
#include "models/kernels/tap_convolution.h"
#include "models/torchscript/script_dropout.h"
#include "tests/models/same_results.h"

namespace gossamer {
namespace {

using testing::expect_same;

void with_each_vector_width(const std::function<void()>& check) {
  for (std::int64_t targets = hwy::SupportedTargets(); targets != 0; targets &= targets - 1) {
    const std::int64_t target = targets & -targets;
    if (target == HWY_SCALAR || target == HWY_EMU128) continue;
    SCOPED_TRACE(hwy::TargetName(target));
    hwy::SetSupportedTargetsForTest(targets);
    at::manual_seed(5);
    check();
  }
  hwy::SetSupportedTargetsForTest(0);
}

// The result lies within a larger matrix, whose border must stay.
void check_product(std::int64_t rows, std::int64_t columns, std::int64_t depth, int form) {
  SCOPED_TRACE(::testing::Message() << rows << " x " << columns << " x " << depth << ", form " << form);
  const auto size = [](std::int64_t value) { return static_cast<std::size_t>(value); };
  const bool turn_left = form % 2 == 1, turn_right = form / 2 % 2 == 1;
  const at::Tensor a = at::randn({rows, depth}), b = at::randn({depth, columns}), bias = at::randn({columns});
  const at::Tensor left = (turn_left ? a.t() : a).contiguous(), right = (turn_right ? b.t() : b).contiguous();
  const at::Tensor whole = at::randn({rows + 1, columns + 3}), expected = whole.clone();
  const auto inside = [&](const at::Tensor& x) { return x.narrow(0, 0, rows).narrow(1, 0, columns); };
  MatrixProduct product{size(rows),
                        size(columns),
                        size(depth),
                        {{left.data_ptr<float>(), size(left.size(1))}, turn_left},
                        {{right.data_ptr<float>(), size(right.size(1))}, turn_right},
                        {whole.data_ptr<float>(), size(columns + 3)},
                        form % 3 == 0 ? 0.5F : 0,
                        -2};
  inside(expected).addmm_(a, b, product.keep, product.factor);
  if (product.keep == 0) inside(whole).fill_(std::nan(""));
  if (form % 3 == 1) {
    product.bias = bias.data_ptr<float>();
    inside(expected).add_(bias);
  }
  const at::Tensor sums = at::ones({rows});
  if (turn_left) product.left_sums = sums.data_ptr<float>();
  multiply_matrices(product);
  EXPECT_TRUE(!turn_left || at::allclose(sums, a.sum(1) + 1, 1e-5, 2e-4));
  EXPECT_TRUE(at::allclose(whole, expected, 1e-5, 2e-4));
}

TEST(Products, EqualBlasAtEveryEdge) {
  with_each_vector_width([] {
    int form = 0;
    for (const std::int64_t rows : {1, 2, 5, 9, 53}) {
      for (const std::int64_t columns : {1, 4, 7, 8, 16, 27, 32, 40, 48, 61, 64, 83}) {
        for (const std::int64_t depth : {1, 6, 259}) {
          for (int i = 0; i < 5; ++i) check_product(rows, columns, depth, form++);
        }
      }
    }
    for (form = 0; form < 12; ++form) check_product(16, 450, 511, form);
    for (form = 0; form < 12; ++form) check_product(203, 450, 300, form);
  });
}

TEST(Products, TakeViewsAndRefuseShapesThatDoNotFit) {
  const at::Tensor a = at::randn({9, 14}), b = at::randn({14, 6});
  for (const at::Tensor& left :
       {a, a.t().contiguous().t(), a[0].expand({9, 14}), at::randn({9, 28}).slice(1, 0, 28, 2)}) {
    for (const at::Tensor& out : {at::ones({9, 6}), at::ones({6, 9}).t()}) {
      multiply_into(out, left, b, 3, 2);
      EXPECT_TRUE(at::allclose(out, 3 + 2 * at::mm(left, b), 1e-5, 1e-5));
    }
  }
  EXPECT_THROW(multiply_into(at::ones({9, 6}), a, a), c10::Error);
}

TEST(Products, LinearLayerIsLinear) {
  with_each_vector_width([] {
    expect_same([](const auto& t) { return linear_layer(t[0], t[1], t[2]); },
                [](const auto& t) { return at::linear(t[0], t[1], t[2]); },
                {at::randn({2, 70, 130}), at::randn({133, 130}), at::randn({133})}, 1e-4);
  });
  expect_same([](const auto& t) { return linear_layer(t[0].transpose(0, 1), t[1], t[2]); },
              [](const auto& t) { return at::linear(t[0].transpose(0, 1), t[1], t[2]).contiguous(); },
              {at::randn({3, 5, 11}), at::randn({19, 11}), at::randn({19})}, 1e-4);
  expect_same([](const auto& t) { return linear_layer(t[0], t[1].t(), {}); },
              [](const auto& t) { return at::linear(t[0], t[1].t()); }, {at::randn({11}), at::randn({11, 4})},
              1e-4);
}

TEST(ChannelsLast, ChangesTheLayoutAndNothingElse) {
  const at::Tensor x = at::randn({2, 67, 9, 15}), last = channels_last(x);
  EXPECT_TRUE(last.is_contiguous(at::MemoryFormat::ChannelsLast) && at::equal(last, x));
  EXPECT_TRUE(channels_last(last).is_same(last) && channels_first(x).is_same(x));
  for (const at::Tensor& other : {last, last.flatten(2), last.narrow(1, 1, 5), last.to(at::kDouble), last[0]})
    EXPECT_TRUE(channels_first(other).is_contiguous() && at::equal(channels_first(other), other));
}

struct TapCase {
  std::vector<std::int64_t> x, weight, stride, padding, dilation;
};

TEST(TapConvolution, IsConv2d) {
  const std::vector<TapCase> cases{
      {{3, 3, 20, 21}, {18, 3, 7, 7}, {2, 2}, {3, 3}, {1, 1}},   // patches, in two parts
      {{2, 5, 6, 9}, {7, 5, 2, 3}, {1, 2}, {3, 4}, {2, 3}},      // patches with gaps
      {{5, 33, 1, 1}, {17, 33, 3, 3}, {1, 1}, {1, 1}, {1, 1}},   // one tap of nine
      {{5, 32, 2, 2}, {40, 32, 3, 3}, {1, 1}, {1, 1}, {1, 1}},   // mostly padding
      {{3, 35, 7, 6}, {9, 35, 3, 2}, {2, 3}, {1, 0}, {2, 1}},    // inputs that no tap sees
      {{5, 32, 1, 700}, {4, 32, 1, 5}, {1, 1}, {0, 2}, {1, 1}},  // groups of two examples
      {{2, 32, 4, 4}, {8, 32, 1, 1}, {2, 2}, {0, 0}, {1, 1}},
      {{2, 32, 1, 1}, {3, 32, 1, 1}, {3, 3}, {1, 1}, {1, 1}}};  // nothing but padding
  with_each_vector_width([&] {
    for (const TapCase& c : cases) {
      SCOPED_TRACE(::testing::PrintToString(c.x));
      const auto ours = [&](const auto& t) {
        return tap_convolution(t[0], t[1], t[2],
                               tap_shape(t[0], t[1], c.stride, c.padding, c.dilation).value());
      };
      const auto reference = [&](const auto& t) {
        return at::conv2d(t[0].to(at::kDouble), t[1].to(at::kDouble), t[2].to(at::kDouble), c.stride,
                          c.padding, c.dilation)
            .to(at::kFloat);
      };
      expect_same(ours, reference, {at::randn(c.x), at::randn(c.weight), at::randn({c.weight[0]})}, 2e-4);
    }
  });
}

TEST(TapConvolution, LeavesInvalidArgumentsToLibtorch) {
  const at::Tensor x = at::zeros({1, 2, 3, 3}), weight = at::zeros({4, 2, 3, 3});
  EXPECT_TRUE(tap_shape(x, weight, {1}, {0}, {1}));
  EXPECT_FALSE(tap_shape(x, weight, {0}, {0}, {1}));
  EXPECT_FALSE(tap_shape(x, weight, {1}, {-1}, {1}));
  EXPECT_FALSE(tap_shape(x, weight, {1}, {0}, {2}));
  EXPECT_FALSE(tap_shape(x, weight, {}, {0}, {1}));
  EXPECT_FALSE(tap_shape(x, at::zeros({4, 1, 3, 3}), {1}, {0}, {1}));
}

TEST(GroupNorm, IsGroupNorm) {
  with_each_vector_width([] {
    for (const std::int64_t groups : {1, 8, 64}) {
      const bool relu = groups == 8;
      const auto reference = [&](const auto& t) {
        const at::Tensor y = at::group_norm(t[0], groups, t[1], t[2], 0.01);
        return relu ? y.relu() : y;
      };
      expect_same(
          [&](const auto& t) {
            return normalise_groups(t[0], {t[1], t[2], groups, 0.01, relu});
          },
          reference, {at::randn({3, 64, 9, 10}) + at::randn({3, 64, 1, 1}), at::randn({64}), at::randn({64})},
          2e-4);
    }
  });
}

// Heads are views of [positions, examples, heads, width], as in PyTorch's layers.
void check_attention(const c10::optional<at::Tensor>& mask, double dropout, bool is_causal,
                     std::int64_t queries = 13, std::int64_t keys = 37) {
  const auto run = [&](const auto& attention) {
    return [&, attention](const auto& t) {
      const ScriptDraws draws(7, false);
      const auto heads = [&](std::size_t i) { return t[i].permute({1, 2, 0, 3}); };
      return attention(heads(0), heads(1), heads(2), mask, dropout, is_causal, c10::nullopt, false);
    };
  };
  const std::vector<at::Tensor> inputs{at::randn({queries, 2, 3, 10}), at::randn({keys, 2, 3, 10}),
                                       at::randn({keys, 2, 3, 6})};
  expect_same(run(&fused_attention), run(&plain_attention), inputs, 2e-5);
  inputs[0].set_requires_grad(true);
  const at::Tensor fused = run(&fused_attention)(inputs), plain = run(&plain_attention)(inputs);
  EXPECT_EQ(fused.strides(), plain.strides());
  EXPECT_NE(fused.grad_fn()->name().find("AttentionNode"), std::string::npos);
}

TEST(FusedAttention, IsPlainAttention) {
  with_each_vector_width([] {
    const at::Tensor visible = at::rand({2, 1, 13, 37}) < 0.7;
    visible.select(2, 4).fill_(false);
    for (const double dropout : {0.0, 0.3}) {
      check_attention({}, dropout, false);
      check_attention({}, dropout, true);
      check_attention(visible, dropout, false);
      check_attention(at::randn({3, 1, 37}) * 50, dropout, false);
    }
  });
}

TEST(FusedAttention, SkipsOnlyHiddenKeys) {
  with_each_vector_width([] {
    for (const std::int64_t length : {2, 64, 65, 150}) {
      const at::Tensor past = (at::rand({2, 1, length, length}) < 0.7).tril(), leaking = past.clone();
      leaking[1][0][length - 2][length - 1] = true;
      for (const double dropout : {0.0, 0.3}) {
        check_attention({}, dropout, true, length, length);
        check_attention({}, dropout, true, length + 70, length);
        for (const at::Tensor& mask : {past, leaking, past.narrow(2, 0, 1), past.narrow(3, 0, 1),
                                       at::randn(past.sizes()).masked_fill(~past, -HUGE_VAL)})
          check_attention(mask, dropout, false, length, length);
      }
    }
  });
}

TEST(FusedAttention, PassesNotANumberOn) {
  const at::Tensor x = at::ones({1, 1, 20, 4}), key = x.clone();
  key[0][0][17][1] = std::nan("");
  EXPECT_TRUE(fused_attention(x, key, x, {}, 0, false, {}, false).isnan().all().item<bool>());
}

at::Tensor dropped_with(std::uint64_t seed, const at::Tensor& x) {
  const ScriptDraws draws(seed, false);
  return script_dropout(x, 0.25, true);
}

TEST(ScriptDropout, DropsItsShareIndependentlyAndScalesTheRest) {
  const ScriptDraws draws(1, false);
  const at::Tensor x = at::ones({200'000}).set_requires_grad(true);
  EXPECT_TRUE(script_dropout(x, 0.25, false).is_same(x));
  EXPECT_FALSE(draws.were_used());
  const at::Tensor first = script_dropout(x, 0.25, true), second = script_dropout(x, 0.25, true);
  EXPECT_TRUE(draws.were_used());
  EXPECT_TRUE((first.eq(0) | first.eq(static_cast<float>(1 / 0.75))).all().item<bool>());
  const auto share = [](const at::Tensor& dropped) { return dropped.to(at::kFloat).mean().item<double>(); };
  EXPECT_NEAR(share(first.eq(0)), 0.25, 0.004);
  for (const at::Tensor& other : {second, first.roll(1), first.roll(512)})
    EXPECT_NEAR(share(first.eq(0) & other.eq(0)), 0.0625, 0.003);
  first.sum().backward();
  EXPECT_TRUE(at::equal(x.grad(), first));
  EXPECT_THROW(script_dropout(x, 1.5, true), c10::Error);
}

TEST(ScriptDropout, DependsOnTheSeedAlone) {
  const at::Tensor x = at::rand({33, 41}) + 1, expected = dropped_with(3, x);
  EXPECT_FALSE(at::equal(dropped_with(4, x), expected));
  EXPECT_TRUE(at::equal(dropped_with(3, x.t().contiguous().t()), expected));
  EXPECT_TRUE(at::equal(dropped_with(3, x.to(at::kDouble)).eq(0), expected.eq(0)));
  with_each_vector_width([&] { EXPECT_TRUE(at::equal(dropped_with(3, x), expected)); });
  // Another thread does not wait for this one's turn at libtorch's generator.
  const ScriptDraws turn(9, true);
  std::thread([&] { EXPECT_TRUE(at::equal(dropped_with(3, x), expected)); }).join();
}

TEST(ScriptDropout, DropsWholeChannels) {
  const ScriptDraws draws(1, false);
  const at::Tensor y = script_feature_dropout(at::ones({4, 50, 3, 2}), 0.5, true).flatten(2);
  EXPECT_TRUE(at::equal(y.amin(2), y.amax(2)));
  EXPECT_EQ(y.min().item<float>(), 0);
  EXPECT_EQ(y.max().item<float>(), 2);
}

}  // namespace
}  // namespace gossamer
