// The server of three peers that say anything in any order. Its versions go up by one and its model stays
// finite. If it drops a peer, it tells the others, who would otherwise wait for that peer's models.
#include <algorithm>
#include <array>
#include <cmath>
#include <sstream>

#include "comms/codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "peers/coordinator/meeting_point.h"
#include "tests/comms/scripted_transport.h"
#include "tests/fuzz/fuzz_folder.h"
#include "tests/fuzz/require.h"
#include "tests/server/coordinator_support.h"

namespace {

using namespace gossamer;
using Keys = std::map<std::string, std::string>;

constexpr Rank kPeers = 3;

std::vector<Options> make_settings() {
  set_up_logging(-2);
  std::vector<Options> settings;
  for (Keys keys : std::vector<Keys>{{},
                                     {{"run.eval_every", "2"}},
                                     {{"compression.down", "one_bit"}},
                                     {{"sync.mode", "async"}, {"run.eval_every", "2"}},
                                     {{"topology.name", "ring"}},
                                     {{"topology.name", "ring"}, {"compression.up", "top_k"}}}) {
    keys.insert({{"topology.name", "gossip"},
                 {"data.clients", "3"},
                 {"run.rounds", "4"},
                 {"server.checkpoint_every", "3"}});
    settings.push_back(server_options(keys));
  }
  return settings;
}

// Four bytes: kind, sender, round, and details. Client K has rank K + 1.
Result<Message> item_of(std::span<const std::uint8_t> bytes, const Hello& hello) {
  const ClientId client = bytes[1] % (kPeers + 1);
  const auto rank = static_cast<Rank>(bytes[1] < 240 ? client + 1 : 1);
  const Round round = bytes[2] == 255 ? INT64_MAX : bytes[2] % 6;
  const std::size_t detail = bytes[3];
  switch (bytes[0] % 10) {
    case 0:
      return Message{rank, encode_hello(0, client, hello, detail)};
    case 1:
      return Fault{detail % 2 == 0 ? FaultKind::disconnected : FaultKind::malformed, "a fault", rank};
    case 2:
      return Message{
          rank,
          make_frame({.type = static_cast<FrameType>(detail % 28), .round = round, .client = client}, {})};
    case 3:
    case 4:
    case 5: {
      constexpr std::array kValues{1.0F, -3e38F, 3e38F, NAN};
      FloatBuffer values(detail < 224 ? 2 : detail % 11, kValues[detail % 4]);
      return Message{rank, encode_state(0, client, round, SharedFloats::of(std::move(values)))};
    }
    default: {
      const UpdateInfo info{
          client, round, 0, 1, detail % 3 == 1 ? 1e308 : 1, detail % 7 == 1 ? INT64_MAX : 10};
      return Message{rank, encode_report(0, {info, detail % 5 == 1 ? UINT64_MAX : 100, 100})};
    }
  }
}

void check_losses_are_told(const PeerCoordinator& coordinator, const ScriptedTransport& transport) {
  for (Rank peer = 0; peer < kPeers; ++peer) {
    if (!coordinator.is_running() || !coordinator.is_present(peer)) continue;
    for (ClientId other = 0; other < kPeers; ++other) {
      require(coordinator.is_present(other) ||
              std::ranges::any_of(transport.sent, [&](const Message& message) {
                const FrameHeader& header = message.frame.header;
                return message.from == peer + 1 && header.type == FrameType::lost && header.client == other;
              }));
    }
  }
}

}  // namespace

// The first byte chooses the configuration, the second the moment of a signal.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::vector<Options> settings = make_settings();
  if (size < 4) return 0;
  const Options& options = settings[data[0] % settings.size()];
  PeerCoordinator coordinator(options, model_of({1, 2}));
  const Hello hello{options.digest(), coordinator.model()->layout->fingerprint()};
  ScriptedTransport transport;
  for (Rank peer = 0; peer < kPeers; ++peer) {
    transport.inbox.emplace_back(Message{peer + 1, encode_hello(0, peer, hello)});
    transport.inbox.emplace_back(Message{peer + 1, encode_text(FrameType::address, 0, peer, "ipc://peer")});
  }
  for (std::size_t at = 4; at + 4 <= size; at += 4) transport.inbox.push_back(item_of({data + at, 4}, hello));
  for (Rank peer = 0; peer < kPeers; ++peer)
    transport.inbox.emplace_back(Fault{FaultKind::disconnected, "the end", peer + 1});

  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunKeeper keeper(options, RunFolder(fuzz_folder()), "wall", progress);
  keeper.resume(coordinator);
  Round version = 0;
  RunServices services;
  services.evaluate = [](const Parameters& model) {
    require(std::ranges::all_of(model.values, [](float value) { return std::isfinite(value); }));
    return Evaluation{};
  };
  services.save_model = [](const Parameters&, const std::filesystem::path&) {};
  services.recorded = [&](const RoundMetrics& metrics) {
    require(metrics.samples >= 0 && round_from_json(to_json(metrics)).round == ++version);
  };
  keeper.set_services(std::move(services));
  try {
    MeetingPoint(options, transport).run(coordinator, keeper, [&] {
      check_losses_are_told(coordinator, transport);
      return transport.inbox.size() == data[1];
    });
  } catch (const RunError& error) {
    require(std::string_view(error.what()).find(" lost") != std::string_view::npos);
  }
  return 0;
}
