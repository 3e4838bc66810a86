// Whatever crosses a cut, neither the edge nor a device crashes, and each answer belongs to its question.
#include <array>
#include <cmath>
#include <cstdint>

#include "core/error.h"
#include "pipeline/split/prediction.h"
#include "tests/fuzz/require.h"
#include "tests/pipeline/split/toy_split.h"

namespace gossamer {
namespace {

// The input's bytes, and zeros after its end.
struct Choices {
  std::span<const std::uint8_t> rest;

  std::uint8_t byte() {
    if (rest.empty()) return 0;
    const std::uint8_t first = rest.front();
    rest = rest.subspan(1);
    return first;
  }
  bool coin() { return byte() % 2 == 1; }
};

// A valid frame with some fields and bytes changed, since random ones would fail at the first check.
Frame mangled(Frame frame, Choices& input) {
  ByteBuffer bytes(frame.payload.bytes.begin(), frame.payload.bytes.end());
  FrameHeader& header = frame.header;
  while (input.coin()) {
    const int choice = input.byte() % 8;
    const std::uint8_t value = input.byte();
    if (choice == 0) header.type = value % 2 == 0 ? FrameType::activation : FrameType::gradient;
    if (choice == 1) header.samples = value;
    if (choice == 2) header.samples = INT64_MAX >> (value % 64);
    if (choice == 3) header.weight = value / 2.0;
    if (choice == 4) header.weight = std::pow(10.0, value);
    if (choice == 5) header.elements = value;
    if (choice == 6) bytes.resize(value, std::byte{0});
    if (choice == 7 && !bytes.empty()) bytes[value % bytes.size()] = std::byte{input.byte()};
  }
  return make_frame(header, SharedBytes::of(std::move(bytes)));
}

void fuzz_cut(Choices input) {
  const std::vector<std::string> methods = cut_compressor_names();
  const auto method = [&] { return methods[input.byte() % methods.size()]; };
  toy_split::Pair pair({{"split.labels", input.coin() ? "edge" : "device"},
                        {"split.frozen", input.coin() ? "true" : "false"},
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
  gossamer::fuzz_cut({{data, size}});
  return 0;
}
