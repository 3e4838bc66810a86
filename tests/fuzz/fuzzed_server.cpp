#include "tests/fuzz/fuzzed_server.h"

#include <array>
#include <cmath>
#include <sstream>

#include "comms/codec.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/notes/accuracy_report.h"
#include "engine/coordinators.h"
#include "engine/defaults/defaults.h"
#include "server/driver/transport_driver.h"
#include "server/tree/tree_coordinator.h"
#include "tests/comms/scripted_transport.h"
#include "tests/fuzz/fuzz_folder.h"
#include "tests/fuzz/require.h"
#include "tests/server/coordinator_support.h"

namespace gossamer {
namespace {

Frame update_frame(ClientId client, Round round, std::size_t detail) {
  constexpr std::array kWeights{1.0, 0.0, 1e-300, 1e12, 1e300};
  constexpr std::array kValues{1.0F, 0.0F, -1e6F, NAN};
  CompressedUpdate update = update_of(
      client, round, std::vector<float>(detail % 17 == 1 ? 3 : 2, kValues[detail % 4]), kWeights[detail % 5]);
  if (detail % 7 == 1) update.info.samples = INT64_MAX;
  if (detail % 7 > 4) update.info.train_loss = detail % 7 == 5 ? 1e308 : -1e100;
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

// As by a real transport.
Result<Message> checked(Result<Message> item) {
  if (!item) return item;
  const Frame& frame = item.value().frame;
  const auto header = decode_header(encode_header(frame.header), frame.payload.size());
  if (!header) return Fault{FaultKind::malformed, header.fault().reason, item.value().from};
  return item;
}

void load(ScriptedTransport& transport, std::span<const std::uint8_t> script, const Options& options,
          const Parameters& model) {
  transport.hears = script[1] % 2 == 0;
  const Hello hello{options.digest(), model.layout->fingerprint()};
  for (std::size_t at = 4; at + 4 <= script.size(); at += 4)
    transport.inbox.push_back(checked(item_of(script.subspan(at, 4), hello)));
}

}  // namespace

std::vector<Options> fuzzed_settings(const FuzzKeys& keys) {
  set_up_logging(-2);
  std::vector<Options> settings;
  for (FuzzKeys own : std::vector<FuzzKeys>{{},
                                            {{"cohort.size", "2"}, {"sync.backup_workers", "1"}},
                                            {{"cohort.size", "2"}, {"cohort.sampler", "utility"}},
                                            {{"server.aggregator", "median"}, {"server.optimizer", "adam"}},
                                            {{"server.evaluate", "clients"}},
                                            {{"compression.down", "one_bit"}},
                                            {{"sync.mode", "ssp"}},
                                            {{"sync.mode", "async"}},
                                            {{"sync.mode", "async"}, {"sync.pull", "on_request"}},
                                            {{"sync.mode", "buffered"}, {"sync.buffer", "2"}}}) {
    own.insert(keys.begin(), keys.end());
    own.insert({{"data.clients", "3"}, {"cohort.fraction", "1"}, {"run.rounds", "6"}});
    settings.push_back(server_options(own));
  }
  return settings;
}

FuzzedServer run_fuzzed_server(const Options& options, std::span<const std::uint8_t> script,
                               const std::function<void(const RoundMetrics&, const Coordinator&)>& recorded) {
  const auto initial = model_of({1, 2});
  ScriptedTransport transport;
  load(transport, script, options, *initial);

  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  RunKeeper keeper(options, RunFolder(fuzz_folder()), "wall", progress);
  FuzzedServer server{make_coordinator(options, initial), {}};
  keeper.resume(*server.coordinator, keeps_journal(options));
  std::optional<Journal> journal;
  if (keeps_journal(options))
    journal.emplace(keeper.folder().journal(), options.digest(), server.coordinator->version());
  RunServices services;
  services.evaluate = [](const Parameters&) { return Evaluation{}; };
  services.save_model = [](const Parameters&, const std::filesystem::path&) {};
  services.recorded = [&](const RoundMetrics& metrics) { recorded(metrics, *server.coordinator); };
  services.saved = [&](Round version) { journal->rest_on(version); };
  keeper.set_services(std::move(services));
  StatusBoard board(3, 6);
  TransportDriver driver(options, transport, {},
                         {std::chrono::seconds(1), "", nullptr, script[2] % 3, &board});
  try {
    driver.run(
        *server.coordinator, keeper, [&] { return transport.inbox.empty(); }, journal ? &*journal : nullptr);
  } catch (const RunError& error) {
    const std::string_view reason = error.what();
    require(reason.find(" are left") != std::string_view::npos || reason.starts_with("no update counted"));
    server.failed = true;
  }
  server.sent = std::move(transport.sent);
  return server;
}

std::vector<Message> run_fuzzed_aggregator(const Options& options, std::span<const std::uint8_t> script) {
  const auto initial = model_of({1, 2});
  ScriptedTransport clients, parent;
  load(clients, script, options, *initial);
  const TreePlan plan(options.integer("data.clients"), tree_fanout(options));
  const ClientId id = plan.aggregator(0).id;
  parent.inbox.emplace_back(Message{0, encode_text(FrameType::welcome, 0, id, "")});
  parent.on_send = [&](const Frame& frame) {
    for (int pause = 0; pause < script[2] % 4; ++pause)
      parent.inbox.emplace_back(Fault{FaultKind::timeout, "nothing arrived"});
    parent.inbox.emplace_back(
        Message{0, encode_model(0, frame.header.round + 1, id, 0, as_they_are({initial, initial->values}))});
  };
  EdgeAggregator aggregator(options, options_of_node, plan, plan.aggregator(0), initial);
  ParentLink link(options, parent, aggregator, id, std::chrono::hours(1));
  try {
    TransportDriver(options, clients, {}, {std::chrono::seconds(1), ""}).run(aggregator, link, [&] {
      return clients.inbox.empty();
    });
  } catch (const RunError& error) {
    require(std::string_view(error.what()).find(" are left") != std::string_view::npos);
  }
  return std::move(parent.sent);
}

}  // namespace gossamer
