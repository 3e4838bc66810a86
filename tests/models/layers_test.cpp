#include "models/layers.h"

#include <gtest/gtest.h>
#include <hwy/targets.h>
#include <torch/torch.h>

#include <cmath>
#include <functional>
#include <limits>
#include <vector>

#include "models/kernels/narrow_kernels.h"
#include "models/kernels/pooled_convolution.h"
#include "tests/models/same_results.h"

namespace gossamer {
namespace {

using at::Tensor;
using testing::expect_same;

class Layers : public ::testing::Test {
 protected:
  Layers() { at::manual_seed(11); }
};

TEST_F(Layers, DenseIsLinear) {
  for (std::int64_t n : {1, 3, 10, 17, 64}) {
    const std::vector<Tensor> inputs{at::randn({n, 37}), at::randn({21, 37}), at::randn({21})};
    expect_same([](const auto& t) { return dense(t[0], t[1], t[2]); },
                [](const auto& t) { return at::linear(t[0], t[1], t[2]); }, inputs, 1e-5);
    expect_same([](const auto& t) { return dense_relu(t[0], t[1], t[2]); },
                [](const auto& t) { return at::relu(at::linear(t[0], t[1], t[2])); }, inputs, 1e-5);
  }
}

TEST_F(Layers, PoolingIsReluAndMaxPool) {
  for (const std::vector<std::int64_t>& extents :
       std::vector<std::vector<std::int64_t>>{{2, 3, 28, 28}, {1, 2, 14, 14}, {3, 1, 7, 9}, {1, 1, 2, 2}}) {
    // Rounded to few values, so that there are ties and zeros: the first of equals gets the gradient.
    const std::vector<Tensor> inputs{at::randn(extents).mul(2).round()};
    expect_same([](const auto& t) { return max_pool2_relu(t[0]); },
                [](const auto& t) { return at::relu(at::max_pool2d(t[0], 2)); }, inputs, 0);
  }
}

TEST_F(Layers, PoolingPassesNotANumberOn) {
  for (std::int64_t place = 0; place < 4; ++place) {
    Tensor x = at::ones({1, 1, 2, 2});
    x.view({4})[place] = std::numeric_limits<float>::quiet_NaN();
    EXPECT_TRUE(std::isnan(max_pool2_relu(x).item<float>())) << place;
    EXPECT_TRUE(std::isnan(max_pool2_relu(x.set_requires_grad(true)).item<float>())) << place;
  }
}

TEST_F(Layers, CrossEntropyIsCrossEntropy) {
  for (std::int64_t n : {1, 10, 33}) {
    const Tensor labels = at::randint(7, {n}, at::kLong);
    expect_same([&](const auto& t) { return softmax_cross_entropy(t[0], labels); },
                [&](const auto& t) { return at::cross_entropy_loss(t[0], labels); }, {at::randn({n, 7}) * 5},
                1e-6);
  }
}

TEST_F(Layers, CrossEntropyRefusesLabelsThatAreNoClass) {
  const Tensor logits = at::zeros({2, 3});
  EXPECT_THROW(softmax_cross_entropy(logits, at::tensor({0, 3}, at::kLong)), std::out_of_range);
  EXPECT_THROW(softmax_cross_entropy(logits, at::tensor({-1, 0}, at::kLong)), std::out_of_range);
  EXPECT_THROW(softmax_cross_entropy(logits, at::tensor({0}, at::kLong)), std::out_of_range);
}

TEST_F(Layers, DropoutKeepsTheMean) {
  Rng rng(1, Purpose::test);
  const Tensor x = at::ones({100'000}).set_requires_grad(true);
  const Tensor y = dropout(x, 0.25, rng);
  EXPECT_NEAR(y.mean().item<double>(), 1, 5 * std::sqrt(0.25 / 0.75 / 100'000));
  EXPECT_NEAR((y == 0).to(at::kFloat).mean().item<double>(), 0.25, 5 * std::sqrt(0.25 * 0.75 / 100'000));
  y.sum().backward();
  EXPECT_TRUE(at::equal(x.grad(), y.detach()));
}

TEST_F(Layers, CropsLieInsideAndCoverEveryPlace) {
  // Each pixel names its example, channel, row and column.
  const Tensor x = at::arange(64 * 2 * 6 * 7, at::kFloat).view({64, 2, 6, 7});
  Rng rng(1, Purpose::test);
  const Tensor crops = random_crop(x, 5, rng);
  std::vector<int> seen(2 * 3, 0);
  for (std::int64_t i = 0; i < 64; ++i) {
    const auto corner = crops[i][0][0][0].item<std::int64_t>() - i * 84;
    const std::int64_t top = corner / 7, left = corner % 7;
    ASSERT_LT(top, 2);
    ASSERT_LT(left, 3);
    ++seen[static_cast<std::size_t>(top * 3 + left)];
    EXPECT_TRUE(at::equal(crops[i], x[i].narrow(1, top, 5).narrow(2, left, 5)));
  }
  for (int count : seen) EXPECT_GT(count, 0);
  EXPECT_TRUE(at::equal(centre_crop(x, 4), x.narrow(2, 1, 4).narrow(3, 1, 4)));
}

// A device whose memory cannot be read here: what touched the floats would fail.
TEST_F(Layers, AreComputedWhereTheirInputsAre) {
  const auto there = at::TensorOptions(at::kMeta).dtype(at::kFloat);
  Rng rng(1, Purpose::test);
  const at::Tensor x = at::empty({3, 2, 8, 6}, there).requires_grad_(true);
  const at::Tensor pooled = max_pool2_relu(x);
  EXPECT_EQ(pooled.sizes(), at::IntArrayRef({3, 2, 4, 3}));
  const at::Tensor cropped = random_crop(x, 5, rng);
  EXPECT_EQ(cropped.sizes(), at::IntArrayRef({3, 2, 5, 5}));
  EXPECT_EQ(centre_crop(x, 4).sizes(), at::IntArrayRef({3, 2, 4, 4}));
  const at::Tensor weight = at::empty({24, 10}, there).requires_grad_(true);
  const at::Tensor logits = at::mm(dropout(pooled.reshape({3, 24}), 0.5, rng), weight);
  const at::Tensor loss = softmax_cross_entropy(logits, at::empty({3}, there.dtype(at::kLong)));
  loss.backward();
  for (const at::Tensor& one : {pooled, cropped, loss, x.grad(), weight.grad()}) EXPECT_TRUE(one.is_meta());
}

struct ImageCase {
  std::int64_t examples, in, out, height, width;
};

class Convolutions : public ::testing::TestWithParam<ImageCase> {};

// Inputs and gradients as the layers around it have them, and as a user may.
TEST_P(Convolutions, GiveWhatLibtorchsGive) {
  at::manual_seed(5);
  const auto [examples, in, out, height, width] = GetParam();
  const Tensor x = at::randn({examples, in, height, width}), weight = at::randn({out, in, 3, 3});
  for (const auto format : {at::MemoryFormat::Contiguous, at::MemoryFormat::ChannelsLast}) {
    const auto results = [&](const auto& convolution) {
      const Tensor image = x.detach().contiguous(format).requires_grad_(true);
      const Tensor filter = weight.detach().clone().requires_grad_(true);
      const Tensor y = convolution(image, filter);
      y.backward(at::arange(y.numel(), y.scalar_type()).view(y.sizes()).cos().contiguous(format));
      return std::vector<Tensor>{y.detach(), image.grad(), filter.grad()};
    };
    const auto ours = results([](const Tensor& a, const Tensor& b) { return same_convolution(a, b); });
    const auto exact = results([](const Tensor& a, const Tensor& b) {
      return at::conv2d(a.to(at::kDouble), b.to(at::kDouble), {}, 1, 1);
    });
    for (std::size_t i = 0; i < ours.size(); ++i) {
      SCOPED_TRACE(i);
      ASSERT_EQ(ours[i].sizes(), exact[i].sizes());
      const double largest = exact[i].abs().max().item<double>();
      EXPECT_LT((ours[i] - exact[i]).abs().max().item<double>(), 2e-6 * largest);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Sizes, Convolutions,
                         ::testing::Values(ImageCase{1, 32, 32, 2, 2}, ImageCase{3, 32, 64, 7, 7},
                                           ImageCase{2, 64, 32, 1, 5}, ImageCase{5, 64, 96, 16, 10},
                                           ImageCase{2, 320, 64, 4, 4}, ImageCase{2, 32, 32, 1, 1},
                                           ImageCase{2, 3, 16, 6, 6}));

TEST(Convolution, ShowsThatAModelHasDiverged) {
  Tensor x = at::zeros({1, 32, 4, 4});
  x[0][3][2][1] = std::numeric_limits<float>::quiet_NaN();
  EXPECT_TRUE(std::isnan(same_convolution(x, at::ones({32, 32, 3, 3}))[0][7][2][2].item<float>()));
}

struct NormCase {
  bool training, relu, adds;
  std::int64_t channels = 64;
};

class Norms : public ::testing::TestWithParam<NormCase> {};

TEST_P(Norms, GiveWhatLibtorchsGive) {
  at::manual_seed(6);
  const bool training = GetParam().training, relu = GetParam().relu, adds = GetParam().adds;
  const std::int64_t channels = GetParam().channels;
  // Far from zero, so that a variance from the sum of squares would be seen.
  const Tensor x = at::randn({9, channels, 7, 5}) * 0.5 + 5, addend = at::randn(x.sizes());
  const Tensor scale = at::randn({channels}), shift = at::randn({channels});
  struct Results {
    Tensor y;
    BatchNorm norm;
    std::vector<Tensor> gradients;
  };
  const auto results = [&](at::ScalarType type, const auto& function) {
    const auto leaf = [&](const Tensor& values) { return values.to(type, false, true).requires_grad_(true); };
    std::vector<Tensor> leaves{leaf(x), leaf(scale), leaf(shift)};
    if (adds) leaves.push_back(leaf(addend));
    Results all{{}, {leaves[1], leaves[2], at::full({channels}, 3, type), at::full({channels}, 2, type)}, {}};
    all.y = function(leaves[0], all.norm, adds ? leaves[3] : Tensor());
    all.y.backward(at::arange(x.numel(), type).view(x.sizes()).cos());
    for (const Tensor& each : leaves) all.gradients.push_back(each.grad());
    return all;
  };
  const Results ours = results(at::kFloat, [&](const Tensor& a, const BatchNorm& norm, const Tensor& added) {
    return normalise(a, norm, training, {added, relu});
  });
  const Results exact =
      results(at::kDouble, [&](const Tensor& a, const BatchNorm& norm, const Tensor& added) {
        Tensor y = at::batch_norm(a, norm.scale, norm.shift, norm.mean, norm.variance, training,
                                  norm.momentum, norm.epsilon, false);
        if (added.defined()) y = y + added;
        return relu ? y.relu() : y;
      });
  const auto expect_near = [](const Tensor& one, const Tensor& other, double tolerance) {
    const double largest = other.abs().max().item<double>();
    EXPECT_LT((one - other).abs().max().item<double>(), tolerance * largest);
  };
  expect_near(ours.y, exact.y, 1e-5);
  expect_near(ours.norm.mean, exact.norm.mean, 1e-6);
  expect_near(ours.norm.variance, exact.norm.variance, 1e-6);
  for (std::size_t i = 0; i < exact.gradients.size(); ++i) {
    SCOPED_TRACE(i);
    expect_near(ours.gradients[i], exact.gradients[i], 1e-5);
  }
  const at::NoGradGuard no_grad;
  const Tensor again = normalise(x, {scale, shift, at::full({channels}, 3.0F), at::full({channels}, 2.0F)},
                                 training, {adds ? addend : Tensor(), relu});
  expect_near(again, exact.y, 1e-5);
}

INSTANTIATE_TEST_SUITE_P(Kinds, Norms,
                         ::testing::Values(NormCase{true, false, false}, NormCase{true, true, false},
                                           NormCase{true, false, true}, NormCase{true, true, true},
                                           NormCase{false, true, true}, NormCase{false, false, false},
                                           NormCase{true, true, true, 512}, NormCase{true, true, true, 10}));

struct LstmCase {
  std::int64_t examples, steps, inputs, width;
};

class LstmLayers : public ::testing::TestWithParam<LstmCase> {
 protected:
  LstmLayers() {
    torch::manual_seed(3);
    const auto [examples, steps, inputs, width] = GetParam();
    x_ = torch::randn({examples, steps, inputs}).requires_grad_(true);
    weights_ = {torch::randn({4 * width, inputs}) * 0.2, torch::randn({4 * width, width}) * 0.2,
                torch::randn({4 * width}), torch::randn({4 * width})};
    for (at::Tensor& weight : weights_) weight.requires_grad_(true);
  }
  at::Tensor expected() {
    const at::Tensor start = at::zeros({1, x_.size(0), GetParam().width});
    return std::get<0>(at::lstm(x_, {start, start}, weights_, true, 1, 0.0, true, false, true));
  }
  at::Tensor actual() {
    return lstm_layer(x_.transpose(0, 1), {weights_[0], weights_[1], weights_[2], weights_[3]})
        .transpose(0, 1);
  }
  std::vector<at::Tensor> gradients(const at::Tensor& output) {
    torch::manual_seed(4);
    const at::Tensor loss = (output * torch::randn(output.sizes())).sum();
    return torch::autograd::grad({loss}, {x_, weights_[0], weights_[1], weights_[2], weights_[3]});
  }

  at::Tensor x_;
  std::vector<at::Tensor> weights_;
};

void expect_close(const at::Tensor& one, const at::Tensor& other) {
  ASSERT_EQ(one.sizes(), other.sizes());
  const double largest = std::max(1e-3, other.abs().max().item<double>());
  EXPECT_LT((one - other).abs().max().item<double>(), 1e-5 * largest);
}

TEST_P(LstmLayers, GiveWhatLibtorchsGive) {
  const at::Tensor own = actual(), libtorchs = expected();
  expect_close(own.detach(), libtorchs.detach());
  const auto ours = gradients(own), theirs = gradients(libtorchs);
  for (std::size_t i = 0; i < ours.size(); ++i) {
    SCOPED_TRACE(i);
    expect_close(ours[i], theirs[i]);
  }
  const at::NoGradGuard no_grad;
  EXPECT_TRUE(at::equal(actual(), own.detach()));
}

INSTANTIATE_TEST_SUITE_P(Sizes, LstmLayers,
                         ::testing::Values(LstmCase{1, 1, 1, 32}, LstmCase{3, 2, 8, 32},
                                           LstmCase{10, 7, 8, 256}, LstmCase{13, 4, 64, 96},
                                           LstmCase{70, 3, 300, 288}));

TEST(LstmLayer, ShowsThatAModelHasDiverged) {
  const at::Tensor x = at::zeros({2, 1, 8});
  LstmWeights weights{at::zeros({128, 8}), at::zeros({128, 32}), at::zeros({128}), at::zeros({128})};
  EXPECT_EQ(lstm_layer(x, weights).abs().max().item<float>(), 0);
  weights.of_input.fill_(std::nanf(""));
  EXPECT_TRUE(std::isnan(lstm_layer(x, weights).sum().item<float>()));
}

Tensor pooled_by_aten(const std::vector<Tensor>& t, std::int64_t padding) {
  return at::relu(at::max_pool2d(at::conv2d(t[0], t[1], t[2], 1, padding), 2));
}

TEST_F(Layers, APooledConvolutionIsConvolutionPoolAndReluOnEveryKindOfProcessor) {
  struct Case {
    std::int64_t inputs, outputs, height, width, padding, kernel = 5;
  };
  for (std::int64_t targets = hwy::SupportedTargets(); targets != 0; targets &= targets - 1) {
    const std::int64_t target = targets & -targets;
    if (target == HWY_SCALAR || target == HWY_EMU128) continue;  // no kernels are compiled for these
    hwy::SetSupportedTargetsForTest(targets);
    for (const Case& c : {Case{1, 6, 28, 28, 0}, Case{6, 16, 12, 12, 0}, Case{32, 64, 14, 14, 2},
                          Case{3, 17, 9, 15, 1}, Case{7, 1, 6, 6, 0}, Case{2, 3, 2, 3, 2}, Case{2, 3, 8, 8, 1, 3}}) {
      SCOPED_TRACE(::testing::Message() << "target " << target << ", " << c.inputs << " to " << c.outputs);
      // Sums of such values are exact in any order, with ties and zeros among them.
      const auto few_values = [](at::IntArrayRef sizes) { return at::randn(sizes).round() / 8; };
      expect_same([&](const auto& t) { return pooled_convolution(t[0], t[1], t[2], c.padding); },
                  [&](const auto& t) { return pooled_by_aten(t, c.padding); },
                  {few_values({3, c.inputs, c.height, c.width}),
                   few_values({c.outputs, c.inputs, c.kernel, c.kernel}), few_values({c.outputs})},
                  1e-5);
    }
  }
  hwy::SetSupportedTargetsForTest(0);
}

// DP-SGD leaves out such an example, and relies on the others.
TEST_F(Layers, APooledConvolutionKeepsNanInItsExample) {
  const Tensor x = at::randn({3, 2, 12, 12}), weight = at::randn({4, 2, 5, 5}), bias = at::randn({4});
  x[1][0][5][5] = std::numeric_limits<float>::quiet_NaN();
  const PooledConvolution layer{x, weight, 0};
  Tensor winners;
  const Tensor y = layer.forward(bias, &winners);
  EXPECT_TRUE(at::equal(y.isnan(), pooled_by_aten({x, weight, bias}, 0).isnan()));
  const Tensor spoiled = layer.input_gradient(y, winners).isnan().flatten(1).any(1);
  EXPECT_TRUE(at::equal(spoiled, at::arange(3) == 1));
}

TEST_F(Layers, ANarrowLayerIsAProduct) {
  const c10::InferenceMode inference;
  for (const std::int64_t rows : {1, 4, 7}) {
    for (const std::int64_t inputs : {3, 256, 301}) {
      for (std::int64_t outputs = 1; outputs <= 11; ++outputs) {
        // Sums of whole numbers are exact in any order.
        const Tensor x = at::randn({rows, inputs}).round(), weight = at::randn({outputs, inputs}).round();
        const Tensor bias = at::randn({outputs}).round(), y = at::empty({rows, outputs});
        narrow_forward({static_cast<std::size_t>(rows), static_cast<std::size_t>(inputs),
                        static_cast<std::size_t>(outputs)},
                       x.data_ptr<float>(), weight.data_ptr<float>(), bias.data_ptr<float>(),
                       y.data_ptr<float>());
        ASSERT_TRUE(at::equal(y, at::linear(x, weight, bias))) << rows << ' ' << inputs << ' ' << outputs;
        ASSERT_TRUE(at::equal(y, dense(x, weight, bias)));
      }
    }
  }
}

}  // namespace
}  // namespace gossamer
