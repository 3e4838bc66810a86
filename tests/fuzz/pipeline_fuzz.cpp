// Letters for one stage of a ring of pipelines: it works on, or ends with a RunError.
#include <fuzzer/FuzzedDataProvider.h>

#include "core/error.h"
#include "engine/configuration.h"
#include "tests/fuzz/require.h"
#include "tests/pipeline/scalar_stages.h"

namespace gossamer {
namespace {

Options fuzzed_pipelines(const char* topology) {
  Options options(full_schema());
  options.set("pipeline.stages", "3");
  options.set("pipeline.gradient_compression", "int8");
  options.set("data.clients", "2");
  options.set("topology.name", topology);
  options.set("client.momentum", "0.5");
  options.set("client.optimizer_state", "keep");
  resolve(options, RunsIn::simulation);
  return options;
}

Result<Letter> next_letter(FuzzedDataProvider& input) {
  const auto small = [&] { return input.ConsumeIntegralInRange<std::int64_t>(0, 7); };
  const FrameHeader header{.type = FrameType::stage,
                           .round = small(),
                           .client = small(),
                           .sequence = input.ConsumeIntegralInRange<std::uint64_t>(0, 1023),
                           .weight = static_cast<double>(small()),
                           .samples = small(),
                           .elements = static_cast<std::uint64_t>(small())};
  const auto bytes = input.ConsumeBytes<std::byte>(input.ConsumeIntegralInRange<std::size_t>(0, 72));
  return decode_letter(make_frame(header, SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))));
}

}  // namespace
}  // namespace gossamer

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gossamer;
  static const std::array kOptions{fuzzed_pipelines("ring"), fuzzed_pipelines("parameter_server")};
  FuzzedDataProvider input(data, size);
  const Options& options = kOptions[input.ConsumeBool() ? 1 : 0];
  const PipelinePlan plan(options);
  const auto self = input.ConsumeIntegralInRange<Node>(0, 2);
  ScalarHost host({1, 1, 1}, {2, 1});
  StageNode node(options, host, self, nullptr,
                 [&](Node to, const Letter& letter) { require(is_expected(plan, letter, to)); });
  const std::array blocks{static_cast<std::uint64_t>(self), static_cast<std::uint64_t>(self + 1)};
  if (input.ConsumeBool())
    node.deliver(
        {.subject = Subject::set_up, .from = plan.conductor(), .content = pack<std::uint64_t>(blocks)});
  try {
    while (input.remaining_bytes() > 0) {
      auto letter = next_letter(input);
      if (!letter) continue;
      static_cast<void>(decode_stage_report(letter.value().content));
      node.deliver(std::move(letter).value());
      while (node.advance()) {
      }
    }
  } catch (const RunError&) {
  }
  return 0;
}
