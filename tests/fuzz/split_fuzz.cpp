// Whatever crosses a cut, neither the edge nor a device crashes, and each answer belongs to its question.
#include <fuzzer/FuzzedDataProvider.h>

#include <array>
#include <cstdint>

#include "core/error.h"
#include "pipeline/split/prediction.h"
#include "tests/fuzz/require.h"
#include "tests/pipeline/split/toy_split.h"

namespace gossamer {
namespace {

// A valid frame with some fields and bytes changed, since random ones would fail at the first check.
Frame mangled(Frame frame, FuzzedDataProvider& input) {
  ByteBuffer bytes(frame.payload.bytes.begin(), frame.payload.bytes.end());
  FrameHeader& header = frame.header;
  while (input.ConsumeBool()) {
    const auto choice = input.ConsumeIntegralInRange(0, 6);
    if (choice == 0) header.type = input.ConsumeBool() ? FrameType::activation : FrameType::gradient;
    if (choice == 1) header.samples = input.ConsumeIntegralInRange<std::int64_t>(0, INT64_MAX);
    if (choice == 2)
      header.weight = input.ConsumeFloatingPointInRange(0.0, input.ConsumeBool() ? 9.0 : 1e300);
    if (choice == 3) header.elements = input.ConsumeIntegral<std::uint8_t>();
    if (choice == 4) bytes.resize(input.ConsumeIntegral<std::uint8_t>(), std::byte{0});
    if (choice == 5) header.samples = input.ConsumeIntegral<std::uint8_t>();
    if (choice == 6 && !bytes.empty())
      bytes[input.ConsumeIntegralInRange<std::size_t>(0, bytes.size() - 1)] =
          std::byte{input.ConsumeIntegral<std::uint8_t>()};
  }
  return make_frame(header, SharedBytes::of(std::move(bytes)));
}

void fuzz_cut(FuzzedDataProvider& input) {
  const std::vector<std::string> methods = cut_methods();
  const auto method = [&] {
    return methods[input.ConsumeIntegralInRange<std::size_t>(0, methods.size() - 1)];
  };
  toy_split::Pair pair({{"split.labels", input.ConsumeBool() ? "edge" : "device"},
                        {"split.frozen", input.ConsumeBool() ? "true" : "false"},
                        {"split.compression", method()},
                        {"split.gradient_compression", method()}},
                       {3, 1, 8});
  const auto through = [&](auto& edge) {
    return [&](const Frame& question) {
      const Frame answer = edge.answer(mangled(question, input));
      require(is_answer_to(answer.header, question.header) && check_header(answer.header, 1 << 20).ok());
      return mangled(answer, input);
    };
  };
  static_cast<void>(pair.train(through(pair.edge)));

  EdgePredictor edge(pair.options, pair.plan, std::make_unique<toy_split::Scaling>(pair.plan.upper), 1);
  DevicePredictor device(pair.options, pair.plan, pair.stages(), 1, through(edge));
  try {
    require(device.predict({2, std::array{1.0F, 2.0F, 3.0F, 4.0F}}, 0).size() == 4);
  } catch (const RunError&) {
    // The edge's answer was refused.
  }
}

}  // namespace
}  // namespace gossamer

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  FuzzedDataProvider input(data, size);
  gossamer::fuzz_cut(input);
  return 0;
}
