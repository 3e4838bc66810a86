// Messages for one stage or shard of a run of pipelines: it works on, or ends with a RunError.
#include <algorithm>
#include <array>

#include "core/error.h"
#include "engine/settings/configuration.h"
#include "tests/fuzz/require.h"
#include "tests/pipeline/scalar_stages.h"

namespace gossamer {
namespace {

Options fuzzed_pipelines(const char* topology, const char* shards = "1") {
  Options options(full_schema());
  options.set("pipeline.stages", "3");
  options.set("pipeline.gradient_compression", "int8");
  options.set("data.clients", "2");
  options.set("topology.name", topology);
  options.set("server.shards", shards);
  options.set("client.momentum", "0.5");
  options.set("client.optimizer_state", "keep");
  resolve(options, RunsIn::simulation);
  return options;
}

// A number below `bound`; 0 at the input's end.
std::uint8_t take_below(std::span<const std::byte>& input, unsigned bound) {
  if (input.empty()) return 0;
  const auto number = static_cast<std::uint8_t>(std::to_integer<unsigned>(input.front()) % bound);
  input = input.subspan(1);
  return number;
}

Result<StageMessage> next_message(std::span<const std::byte>& input) {
  const auto small = [&] { return take_below(input, 8); };
  const FrameType type = take_below(input, 2) == 0 ? FrameType::stage : FrameType::pipeline;
  const std::uint64_t index = small();
  const FrameHeader header{.type = type,
                           .round = small(),
                           .client = small(),
                           .sequence = index << 8U | take_below(input, kSubjects + 1),
                           .weight = static_cast<double>(small()),
                           .samples = small(),
                           .elements = small()};
  const std::size_t wanted = take_below(input, 129);
  const auto bytes = input.first(std::min(wanted, input.size()));
  input = input.subspan(bytes.size());
  return decode_stage_message(make_frame(header, SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end()))));
}

void fuzz_shard(std::span<const std::byte> input) {
  static const Options options = fuzzed_pipelines("parameter_server", "2");
  const PipelinePlan plan(options);
  const ScalarHost host({1, 1, 1, 1}, {1});
  ShardNode node(options, host.outline(), plan.shard_node(1), [&](Node to, const StageMessage& message) {
    require(is_expected_by_node(plan, message, to));
  });
  if (take_below(input, 2) == 1) {
    for (const BlockRange blocks : {BlockRange{0, 2}, {2, 3}, {3, 4}})
      node.deliver({.subject = Subject::set_up, .from = plan.leader(), .control = SetUpStage{blocks}});
    node.deliver(
        {.subject = Subject::floats, .from = plan.leader(), .content = pack<float>(std::array{1.0F, 2.0F})});
  }
  try {
    while (!input.empty()) {
      if (const auto message = next_message(input)) node.deliver(message.value());
    }
  } catch (const RunError&) {
  } catch (const FileError&) {  // sections that make no checkpoint
  }
}

}  // namespace
}  // namespace gossamer

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace gossamer;
  static const std::array runs{fuzzed_pipelines("ring"), fuzzed_pipelines("parameter_server")};
  std::span<const std::byte> input = std::as_bytes(std::span(data, size));
  fuzz_shard(input);
  const Options& options = runs[take_below(input, 2)];
  const PipelinePlan plan(options);
  const Node self = take_below(input, 3);
  ScalarHost host({1, 1, 1}, {2, 1});
  StageNode node(options, host, self, nullptr, [&](Node to, const StageMessage& message) {
    require(is_expected_by_node(plan, message, to));
  });
  const auto block = static_cast<std::size_t>(self);
  StageMessage set_up = control_message(SetUpStage{{block, block + 1}});
  set_up.from = plan.leader();
  if (take_below(input, 2) == 1) node.deliver(set_up);
  try {
    while (!input.empty()) {
      auto message = next_message(input);
      if (!message) continue;
      if (const auto* const report = std::get_if<StageReport>(&message.value().control))
        static_cast<void>(report->is_valid());
      node.deliver(std::move(message).value());
      while (node.advance()) {
      }
    }
  } catch (const RunError&) {
  }
  return 0;
}
