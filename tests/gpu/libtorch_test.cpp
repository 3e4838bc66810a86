// Models and transfers on a GPU, or on its stand-in.
#include <ATen/ATen.h>
#include <gmock/gmock.h>

#include <numeric>
#include <vector>

#include "gpu/libtorch/autocast.h"
#include "gpu/libtorch/download.h"
#include "gpu/libtorch/gpu_model.h"
#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {
namespace {

const at::Device kFirstGpu(at::kCUDA, 0);

ParameterLayout odd_layout() {
  return ParameterLayout({{"a", {2, 3}, 0, 0, TensorRole::parameter},
                          {"empty", {0}, 0, 0, TensorRole::parameter},
                          {"b", {64}, 0, 0, TensorRole::parameter},
                          {"c", {}, 0, 0, TensorRole::parameter},
                          {"d", {65}, 0, 0, TensorRole::buffer}});
}

TEST(PaddedLayout, GivesBackEachRangeAndHasZerosInItsGaps) {
  const ParameterLayout layout = odd_layout();
  const PaddedLayout padded(layout.tensors());
  FloatBuffer values(layout.size());
  std::iota(values.begin(), values.end(), 1.0F);
  const at::Tensor whole = padded.pad(values);
  ASSERT_EQ(whole.numel(), 3 * 64 + 65);
  EXPECT_EQ(whole.count_nonzero().item<std::int64_t>(), std::ssize(values));
  EXPECT_EQ(padded.view(whole, 3).item<float>(), 71);
  for (std::size_t offset = 0; offset < values.size(); offset += 5) {
    for (std::size_t count = 1; offset + count <= values.size(); count += 7) {
      const std::span<const float> part = std::span(values).subspan(offset, count);
      const auto [begin, size] = padded.range(offset, count);
      const at::Tensor piece = padded.pad(part, offset);
      ASSERT_TRUE(piece.equal(whole.narrow(0, begin, size))) << offset << ' ' << count;
      std::vector<float> back(count);
      padded.unpad(piece, back, offset);
      ASSERT_THAT(back, testing::ElementsAreArray(part.data(), count));
    }
  }
}

TEST(GpuModel, CollectsAReplacedTensorAndLeavesTheHostsValuesAlone) {
  const ParameterLayout layout = odd_layout();
  std::vector<at::Tensor> tensors;
  for (const TensorSpec& spec : layout.tensors()) tensors.push_back(at::ones(spec.shape));
  {
    GpuModel model(tensors, layout, kFirstGpu);
    ASSERT_TRUE(tensors[2].is_cuda());
    tensors[2].set_data(tensors[2] * 3);
    model.collect_strays();
    const at::Tensor flat = tensor_of(model.values());
    EXPECT_EQ(flat.narrow(0, 64, 64).sum().item<float>(), 3 * 64);
    flat.fill_(2);
    EXPECT_EQ(tensors[2].sum().item<float>(), 2 * 64);
  }
  EXPECT_TRUE(tensors[2].is_cpu());
  EXPECT_EQ(tensors[2].sum().item<float>(), 64);
}

TEST(Download, HasWhatTheWorkBeforeItComputes) {
  at::Tensor values = at::zeros({1 << 20}, kFirstGpu);
  for (int i = 0; i < 50; ++i) values.add_(1);
  const Download download(values, second_stream(kFirstGpu));
  while (!download.has_ended()) {
  }
  EXPECT_EQ(std::ranges::count(download.floats(), 50.0F), 1 << 20);
}

TEST(Autocast, KeepsRecurrentLayersInFloat32) {
  const auto random = [](at::IntArrayRef shape) { return at::randn(shape).to(kFirstGpu); };
  const auto weights = [&](std::int64_t gates) {
    return std::vector{random({gates * 8, 8}), random({gates * 8, 8}), random({gates * 8}),
                       random({gates * 8})};
  };
  const at::Tensor state = random({1, 2, 8});
  const Autocast autocast(Precision::bfloat16);
  const at::Tensor x = at::linear(random({3, 2, 8}), random({8, 8}));
  ASSERT_EQ(x.scalar_type(), at::kBFloat16);
  const at::Tensor outputs[] = {
      std::get<0>(at::lstm(x, {state, state}, weights(4), true, 1, 0.0, true, false, false)),
      std::get<0>(at::gru(x, state, weights(3), true, 1, 0.0, true, false, false)),
      std::get<0>(at::rnn_tanh(x, state, weights(1), true, 1, 0.0, true, false, false)),
      std::get<0>(at::rnn_relu(x, state, weights(1), true, 1, 0.0, true, false, false))};
  for (const at::Tensor& output : outputs) EXPECT_EQ(output.scalar_type(), at::kFloat);
}

}  // namespace
}  // namespace gossamer
