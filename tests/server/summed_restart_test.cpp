// A server with secure aggregation that dies at any frame, and goes on from the files in its folder.
#include <gtest/gtest.h>

#include <sstream>

#include "comms/codec.h"
#include "core/settings/agreed_digest.h"
#include "server/driver/transport_driver.h"
#include "tests/comms/scripted_transport.h"
#include "tests/server/summed_fleet.h"

namespace gossamer {
namespace {

constexpr ClientId kRestartClients = 3;

struct Death {};

// The server dies before and after each question that it sends, to a client or to the second server, if that
// is the moment with this number. The result is not set then.
std::optional<RunSummary> serve_sums(SummedSites& sites, int fatal_moment) {
  const auto pass_moment = [&] {
    if (--fatal_moment == 0) throw Death{};
  };
  const Options& options = sites.options;
  ScriptedTransport transport;
  transport.on_send = [&](const Frame& frame) {
    const auto rank = static_cast<Rank>(frame.header.client) + 1;
    if (frame.header.type == FrameType::finish)
      transport.inbox.emplace_back(Fault{FaultKind::disconnected, "gone", rank});
    if (frame.header.type != FrameType::model) return;
    pass_moment();
    transport.inbox.emplace_back(Message{rank, sites.answer(frame)});
    pass_moment();
  };
  for (ClientId client = 0; client < kRestartClients; ++client) {
    const Hello hello{agreed_digest(options), sites.initial->layout->fingerprint(), 0, kProtocolVersion};
    transport.inbox.emplace_back(Message{static_cast<Rank>(client) + 1, encode_hello(0, client, hello, 7)});
  }
  std::ostringstream out;
  ProgressPrinter progress(out, ProgressStyle::quiet, 1);
  const RunFolder run = RunFolder::create(options);
  RunKeeper keeper(options, run, "wall", progress);
  const auto coordinator = make_server_coordinator(options, sites.initial);
  keeper.resume(*coordinator, true);
  Journal journal(run.journal(), options.digest(), coordinator->version(), keeper.ledger_bytes());
  RunServices services;
  services.saved = [&](Round version) { journal.rest_on(version); };
  services.save_model = [](const Parameters&, const std::filesystem::path&) {};
  services.second_server = [&](std::span<const std::byte> question) {
    pass_moment();
    auto answer = sites.second_server(question);
    pass_moment();
    return answer;
  };
  keeper.set_services(std::move(services));
  TransportDriver driver(options, transport, {}, {std::chrono::seconds(60), "", nullptr, 0, nullptr, false});
  try {
    // Everybody answers at once, so a server that has read all its frames is stuck.
    const auto is_stuck = [&] { return transport.inbox.empty(); };
    return keeper.finish(*coordinator, driver.run(*coordinator, keeper, is_stuck, &journal));
  } catch (const Death&) {
    return std::nullopt;
  }
}

class RestartedServer : public ::testing::TestWithParam<std::string> {};

TEST_P(RestartedServer, GivesUpNoSumAndEndsWithTheSameModel) {
  const SumKeys keys{{"privacy.secure_aggregation", GetParam()},
                     {"run.rounds", "2"},
                     {"run.resume", "true"},
                     {"server.evaluate", "never"},
                     {"server.optimizer", "adam"},
                     {"server.checkpoint_every", "1"}};
  SummedSites whole(kRestartClients, keys);
  const RunSummary expected = serve_sums(whole, 0).value();
  ASSERT_EQ(expected.stopped_by, "rounds");
  // A step has six moments.
  const int stride = GetParam() == "bonawitz" ? 5 : 1;
  int moment = 1;
  for (;; moment += stride) {
    SummedSites sites(kRestartClients, keys);
    if (serve_sums(sites, moment)) break;
    auto result = serve_sums(sites, 1 + moment % 7);
    if (!result) result = serve_sums(sites, 0);
    ASSERT_EQ(result.value().model_sha256, expected.model_sha256) << "moment " << moment;
    ASSERT_EQ(result->sums_given_up, 0);
    ASSERT_EQ(result->bytes_up, expected.bytes_up) << "moment " << moment;
  }
  EXPECT_GT(moment, 16);
}

INSTANTIATE_TEST_SUITE_P(Sums, RestartedServer, ::testing::Values("bonawitz", "two_servers"),
                         [](const auto& scheme) { return scheme.param; });

}  // namespace
}  // namespace gossamer
