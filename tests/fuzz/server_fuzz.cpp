// A server whose clients say anything in any order. It must not crash, its versions go up by one, its model
// stays finite, and only connections that it has welcomed are sent a model.
#include <algorithm>
#include <cmath>
#include <set>

#include "tests/fuzz/fuzzed_server.h"
#include "tests/fuzz/require.h"

namespace {

using namespace gossamer;

void check_receivers(const std::vector<Message>& sent) {
  std::set<std::pair<Rank, ClientId>> welcome;
  for (const Message& message : sent) {
    const FrameHeader& header = message.frame.header;
    if (header.type == FrameType::welcome) welcome.emplace(message.from, header.client);
    if (header.type == FrameType::model) require(welcome.contains({message.from, header.client}));
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings = fuzzed_settings({{"server.checkpoint_every", "0"}});
  if (size < 4) return 0;
  Round version = 0;
  const auto check_round = [&](const RoundMetrics& metrics, const Coordinator& coordinator) {
    require(metrics.round == ++version && metrics.samples >= 0 && metrics.dropped >= 0);
    require(round_from_json(to_json(metrics)).round == version);
    require(
        std::ranges::all_of(coordinator.model()->values, [](float value) { return std::isfinite(value); }));
  };
  check_receivers(run_fuzzed_server(settings[data[0] % settings.size()], {data, size}, check_round).sent);
  return 0;
}
