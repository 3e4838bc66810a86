// The stand-in for kernels finds the faults that it is there for, and no kernel escapes it.
#include "tests/gpu/stand_ins/fibres.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

#include "gpu/cuda/device_method.h"
#include "gpu/cuda/encoder.h"
#include "tests/compression/device_cases.h"
#include "tests/support/folders.h"

namespace gossamer::cuda {
namespace {

// Returns whether a message, and its sum, have the CPU's bits.
bool has_bits_of_cpu(const DeviceCase& one, std::size_t floats, bool with_state) {
  const DeviceMethods methods(one, floats);
  const Method& host = with_state || methods.keeps_something(floats) ? *methods.with_state : *methods.host;
  const auto device = make_device_method(one.method, methods.options, device_shape(floats));
  const FloatBuffer values = device_values(floats, Content::normal, 1);
  FloatBuffer state(host.state_floats(floats), 0.0F), sum = values, sum_there(floats);
  const Stream stream;
  const DeviceBuffer<float> x(floats), kept(state.size());
  const DeviceBuffer<std::byte> payload(device->payload_bytes(floats));
  copy(x.data(), values.data(), floats * sizeof(float), stream);
  fill_zero(kept.data(), state.size() * sizeof(float), stream);
  EncodeScratch scratch(*device, floats);
  device->encode(x.data(), kept.data(), floats, {7, one.round}, payload.data(), scratch, stream);

  ByteBuffer wanted(methods.with_state->room_bytes(floats));
  wanted.resize(host.encode(values, state, {7, one.round}, wanted).value());
  if (scratch.finish(stream) != wanted.size()) return false;
  ByteBuffer got(wanted.size());
  copy(got.data(), payload.data(), got.size(), stream);
  device->add({payload.data(), got.size()}, 0.3F, x.data(), floats, scratch, stream);
  copy(sum_there.data(), x.data(), floats * sizeof(float), stream);
  stream.wait();
  methods.host->add(wanted, 0.3F, sum);
  return got == wanted && sum_there == sum;
}

bool all_have_bits_of_cpu() {
  return std::ranges::all_of(device_cases(), [](const DeviceCase& one) {
    return has_bits_of_cpu(one, 5003, true) && has_bits_of_cpu(one, 20000, true) &&
           has_bits_of_cpu(one, 20000, false);
  });
}

TEST(Fibres, RunEveryKernelWithTheBitsOfTheCpu) {
  EXPECT_TRUE(all_have_bits_of_cpu());
  try_kernels();
  EXPECT_EQ(fibres::record().compiled.size(), 56U);  // the jobs, and the empty kernel
  EXPECT_THAT(fibres::record().launched, testing::ContainerEq(fibres::record().compiled));
}

TEST(Fibres, MissEachBarrierThatIsRemoved) {
  ASSERT_TRUE(all_have_bits_of_cpu());
  std::set<int> lines = fibres::record().barrier_lines;
  // These only matter to a job that calls largest() or prefix() twice in a row, as none does.
  std::ifstream source(source_folder() / "gpu/cuda/kernels.cu");
  std::string text;
  for (int line = 1; std::getline(source, text); ++line) {
    if (text.ends_with("// before the next use of it")) lines.erase(line);
  }
  EXPECT_EQ(lines.size(), 4U);
  const auto run_without = [](int line) {
    fibres::remove_barrier(line);
    std::_Exit(all_have_bits_of_cpu() ? 0 : 1);
  };
  for (const int line : lines)
    EXPECT_DEATH(run_without(line), "") << "the barrier in line " << line << " of kernels.cu";
}

TEST(Fibres, CloseDeviceMemoryToTheHost) {
  const DeviceBuffer<float> memory(4);
  const Stream stream;
  fill_zero(memory.data(), 4 * sizeof(float), stream);
  stream.wait();
  const volatile float* const first = memory.data();
  EXPECT_EXIT(std::_Exit(static_cast<int>(*first)), testing::KilledBySignal(SIGSEGV), "");
}

TEST(Fibres, WorkOnlyWhileTheHostWaits) {
  const Stream stream;
  float value = 1;
  fill_zero(&value, sizeof value, stream);
  EXPECT_EQ(value, 1);
  stream.wait();
  EXPECT_EQ(value, 0);
}

}  // namespace
}  // namespace gossamer::cuda
