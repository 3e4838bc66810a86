// A server whose clients say anything in any order. It must not crash, its versions go up by one, its model
// stays finite, and only connections that it has welcomed are sent a model.
#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <set>
#include <sstream>

#include "comms/codec.h"
#include "core/accuracy_report.h"
#include "core/error.h"
#include "core/logging.h"
#include "server/evaluating_coordinator.h"
#include "server/transport_driver.h"
#include "tests/comms/scripted_transport.h"
#include "tests/server/coordinator_support.h"

namespace {

using namespace gossamer;
using Keys = std::map<std::string, std::string>;

void require(bool condition) {
  if (!condition) std::abort();
}

struct Scratch {
  Scratch() { require(mkdtemp(path.data()) != nullptr); }
  ~Scratch() { std::filesystem::remove_all(path); }
  Scratch(const Scratch&) = delete;
  Scratch& operator=(const Scratch&) = delete;

  std::string path = std::filesystem::temp_directory_path() / "gossamer_fuzz_XXXXXX";
};

struct Setting {
  Options options;
  RunFolder folder;
};

std::vector<Setting> make_settings(const std::filesystem::path& folder) {
  set_up_logging(-2);
  std::vector<Setting> settings;
  for (Keys keys : std::vector<Keys>{{},
                                     {{"cohort.size", "2"}, {"sync.backup_workers", "1"}},
                                     {{"cohort.size", "2"}, {"cohort.sampler", "utility"}},
                                     {{"server.aggregator", "median"}, {"server.optimizer", "adam"}},
                                     {{"server.evaluate", "clients"}},
                                     {{"compression.down", "one_bit"}},
                                     {{"sync.mode", "ssp"}},
                                     {{"sync.mode", "async"}},
                                     {{"sync.mode", "async"}, {"sync.pull", "on_request"}},
                                     {{"sync.mode", "buffered"}, {"sync.buffer", "2"}}}) {
    keys.insert({{"run.out", (folder / std::to_string(settings.size())).string()},
                 {"data.clients", "3"},
                 {"cohort.fraction", "1"},
                 {"run.rounds", "6"},
                 {"server.checkpoint_every", "0"}});
    const Options options = server_options(keys);
    settings.push_back({options, RunFolder::create(options)});
  }
  return settings;
}

Frame update_frame(ClientId client, Round round, std::size_t detail) {
  constexpr std::array kWeights{1.0, 0.0, 1e-300, 1e12, 1e300};
  constexpr std::array kValues{1.0F, 0.0F, -1e6F, NAN};
  CompressedUpdate update = update_of(
      client, round, std::vector<float>(detail % 17 == 1 ? 3 : 2, kValues[detail % 4]), kWeights[detail % 5]);
  if (detail % 7 == 1) update.info.samples = INT64_MAX;
  if (detail % 7 > 4) update.info.train_loss = detail % 7 == 5 ? 1e308 : -1e308;
  return encode_update(0, update);
}

Frame accuracy_frame(ClientId client, Round round, std::size_t detail) {
  CompressedUpdate answer = update_of(client, round, {});
  answer.info.notes.set(AnswerNote{static_cast<std::int64_t>(detail % 4)});
  if (detail % 5 != 0) answer.info.notes.set(AccuracyReport{0, detail % 3 == 0 ? 0 : 0x1p53, NAN});
  return encode_update(0, answer);
}

// Four bytes: kind, sender, round, and details.
Result<Message> item_of(std::span<const std::uint8_t> bytes, Hello hello) {
  constexpr std::array<ClientId, 5> kClients{0, 1, 2, 3, kUnassignedClient};
  const ClientId client = kClients[bytes[1] % kClients.size()];
  const Rank rank = 1 + bytes[1] / 64;
  const Round round = bytes[2] == 255 ? INT64_MAX : bytes[2] % 8;
  const std::size_t detail = bytes[3];
  switch (bytes[0] % 10) {
    case 0:
    case 1:
      hello.held = round;
      if (detail == 255) ++hello.config_digest;
      return Message{rank, encode_hello(0, client, hello, (detail / 64) << 32U | detail % 4)};
    case 2:
      return Fault{detail % 2 == 0 ? FaultKind::disconnected : FaultKind::malformed, "a fault", rank};
    case 3:
      return Message{rank, encode_signal(FrameType::ready, 0, client, round)};
    case 4:
      return Message{
          rank,
          make_frame({.type = static_cast<FrameType>(detail % 28), .round = round, .client = client}, {})};
    case 5:
      return Message{rank, accuracy_frame(client, round, detail)};
    default:
      return Message{rank, update_frame(client, round, detail)};
  }
}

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
  static const Scratch scratch;
  static const std::vector<Setting> settings = make_settings(scratch.path);
  if (size < 4) return 0;
  const auto& [options, folder] = settings[data[0] % settings.size()];
  const auto initial = model_of({1, 2});
  ScriptedTransport transport;
  transport.hears = data[1] % 2 == 0;
  const Hello hello{options.digest(), initial->layout->fingerprint()};
  for (std::size_t at = 4; at + 4 <= size; at += 4) transport.inbox.push_back(item_of({data + at, 4}, hello));

  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunKeeper keeper(options, folder, "wall", progress);
  const auto coordinator = with_evaluation(options, make_server_coordinator(options, initial));
  keeper.resume(*coordinator);
  Round version = 0;
  RunServices services;
  services.evaluate = [](const Parameters&) { return Evaluation{}; };
  services.recorded = [&](const RoundMetrics& metrics) {
    require(metrics.round == ++version && metrics.samples >= 0 && metrics.dropped >= 0);
    require(round_from_json(to_json(metrics)).round == version);
    require(
        std::ranges::all_of(coordinator->model()->values, [](float value) { return std::isfinite(value); }));
  };
  keeper.set_services(std::move(services));
  StatusBoard board(3, 6);
  TransportDriver driver(options, transport, {}, {std::chrono::seconds(1), "", nullptr, data[2] % 3, &board});
  try {
    driver.run(*coordinator, keeper, [&] { return transport.inbox.empty(); });
  } catch (const RunError& error) {
    const std::string_view reason = error.what();
    require(reason.find(" are left") != std::string_view::npos || reason.starts_with("no update counted"));
  }
  check_receivers(transport.sent);
  return 0;
}
