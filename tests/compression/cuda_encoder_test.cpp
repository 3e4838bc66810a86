// Messages of vectors on a GPU against those of the processor, with what the sender keeps from one to the
// next.
#include "gpu/cuda/encoder.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "gpu/cuda/device.h"
#include "compression/methods.h"
#include "tests/compression/device_cases.h"

namespace gossamer::cuda {
namespace {

class CopyingGpu final : public Gpu {
 public:
  std::shared_ptr<float> allocate(std::size_t count) override {
    const auto memory = std::make_shared<DeviceBuffer<float>>(count);
    return {memory, memory->data()};
  }
  void copy(ConstFloats from, Floats to) override {
    cuda::copy(to.data(), from.data(), to.size() * sizeof(float), stream_);
    stream_.wait();
  }
  void apply(const Formula&, std::span<float* const>, std::size_t) override { FAIL() << "it only copies"; }

 private:
  Stream stream_;
};

ParameterLayout layout_of_four() {
  return ParameterLayout({{"a", {30'000}, 0, 0, TensorRole::parameter},
                          {"b", {41}, 0, 0, TensorRole::parameter},
                          {"c", {50, 100}, 0, 0, TensorRole::parameter},
                          {"d", {300, 12, 5}, 0, 0, TensorRole::parameter}});
}

class CudaEncoder : public testing::TestWithParam<std::size_t> {};

TEST_P(CudaEncoder, SendsWhatTheProcessorSends) {
  // Needs the device itself; gpu_encoder_test.cpp goes the same way everywhere, without kernels.
  if (const std::string why = why_no_device(); !why.empty()) GTEST_SKIP() << why;
  const Options options = options_of(device_cases()[GetParam()]);
  const ParameterLayout layout = layout_of_four();
  const auto compressor = up_compressors().make(options, layout);
  const auto encoder = make_encoder(options, layout.size());
  ASSERT_NE(encoder, nullptr);
  CopyingGpu gpu;
  FloatBuffer here(compressor->state_floats(), 0.0F), there = here;
  for (std::uint64_t message = 1; message <= 6; ++message) {
    const FloatBuffer values = device_values(layout.size(), Content::normal, message);
    const MessageContext context{static_cast<Round>(message), 0.5};
    Rng first(9, Purpose::compression, 0, message), second = first;
    const Compressed wanted = compressor->compress(SharedFloats::of(values), here, context, first);
    const FloatVector far({values.size(), &gpu});
    copy_floats(values, far.floats());
    const Compressed got = compressor->compress(far.floats(), *encoder, there, context, second);
    EXPECT_TRUE(std::ranges::equal(got.payload.bytes, wanted.payload.bytes));
    EXPECT_TRUE(std::ranges::equal(there, here));
  }
}

INSTANTIATE_TEST_SUITE_P(Methods, CudaEncoder, testing::Range<std::size_t>(0, device_cases().size()),
                         [](const auto& test) { return name_of(device_cases()[test.param]); });

}  // namespace
}  // namespace gossamer::cuda
