#include "client/session/client_session.h"

#include <stdexcept>

#include "comms/peer_codec.h"
#include "core/errors/run_ended.h"
#include "engine/fleet/emulated_network.h"
#include "tests/client/session_support.h"
#include "tests/comms/scripted_transport.h"

namespace gossamer::sessions {
namespace {

using Clock = Transport::Clock;

struct Conversation {
  explicit Conversation(SessionSettings settings = {{0}, std::chrono::hours(1)}, const Keys& keys = {})
      : options(options_of(keys)),
        journey(options, layout()),
        host(options, journey),
        session(host, server, std::move(settings)) {}

  void says(Frame frame, Rank from = 0) { server.inbox.emplace_back(Message{from, std::move(frame)}); }
  void welcomes(ClientId client, Rank from = 0) {
    says(encode_text(FrameType::welcome, 0, client, ""), from);
  }
  void asks(ClientId client, Round round) { says(request(client, round).first); }
  // Steps the session until it has work, or has heard everything.
  std::optional<Assignment> next() {
    auto work = session.next(Clock::now());
    while (!work && !session.end() && !server.inbox.empty()) work = session.next(Clock::now());
    return work;
  }
  Assignment work() {
    const auto given = next();
    if (!given) throw std::logic_error("no work");
    return *given;
  }

  Options options;
  Journey journey;
  ClientHost host;
  ScriptedTransport server;
  ClientSession session;
};

TEST(ClientSession, RegistersWorksAndEnds) {
  Conversation site({{kUnassignedClient}, std::chrono::hours(1)});
  site.asks(1, 1);
  EXPECT_FALSE(site.next()) << "before the welcome";
  EXPECT_EQ(site.server.sent.at(0).frame.header.type, FrameType::hello);
  site.welcomes(1);
  site.asks(1, 1);
  const Assignment work = site.work();
  EXPECT_EQ(site.session.clients(), std::vector<ClientId>{1});
  EXPECT_EQ(Floats(work.model.values.begin(), work.model.values.end()), kModel);
  EXPECT_TRUE(site.session.submit(work, update_of()));
  EXPECT_EQ(floats_in(site.server.sent.back().frame), kStep);
  EXPECT_FALSE(site.session.submit(work, update_of())) << "a second release";

  site.says(encode_finish(0, 1, "rounds", true));
  EXPECT_FALSE(site.next());
  EXPECT_EQ(site.session.end(), "rounds");
  EXPECT_FALSE(site.session.is_out());
}

TEST(ClientSession, RepeatsItsUpdateWithoutTheCaller) {
  Conversation site;
  site.welcomes(0);
  site.asks(0, 1);
  site.session.submit(site.work(), update_of());
  site.server.inbox.emplace_back(Fault{FaultKind::disconnected, "gone", 0});
  site.welcomes(0);
  site.says(encode_signal(FrameType::repeat, 0, 0, 1));
  site.asks(0, 1);
  EXPECT_FALSE(site.next());
  EXPECT_EQ(site.server.count(FrameType::update, 0), 3);
}

TEST(ClientSession, WorkThatIsCalledOffStaysSoAndIsNotSent) {
  Conversation site({{0, 1}, std::chrono::hours(1)});
  site.welcomes(0);
  site.welcomes(1);
  site.asks(0, 1);
  const Assignment work = site.work();
  site.asks(1, 1);
  site.says(encode_signal(FrameType::cancel, 0, 1, 1));
  site.asks(1, 2);
  site.says(encode_signal(FrameType::cancel, 0, 0, 1));
  EXPECT_TRUE(site.session.called_off(work));
  EXPECT_TRUE(site.session.called_off(work));
  EXPECT_FALSE(site.session.submit(work, update_of()));
  EXPECT_EQ(site.server.count(FrameType::update, 0), 0);

  const Assignment later = site.work();
  EXPECT_EQ(later.round, 2) << "the other client's first round was cancelled before it began";
  EXPECT_FALSE(site.session.called_off(later));
}

// Each training takes its device a year.
SessionSettings with_slow_devices(std::vector<ClientId> clients) {
  const Options options = options_of({{"devices.emulated", "true"}, {"devices.speed", "3e-8"}});
  return {.clients = std::move(clients),
          .patience = std::chrono::hours(1),
          .waits = waits_of_devices(options, [](ClientId) { return 1; })};
}

TEST(ClientSession, AHeldUpdateThatIsCalledOffLeavesNoResidual) {
  Conversation site(with_slow_devices({0, 1}),
                    {{"compression.up", "one_bit"}, {"compression.min_size", "1"}});
  for (const ClientId client : {0, 1}) {
    site.welcomes(client);
    site.asks(client, 1);
  }
  EXPECT_TRUE(site.session.submit(site.work(), update_of()));
  EXPECT_FALSE(site.host.states().current(0)->compression.empty());
  const Assignment other = site.work();
  site.says(encode_signal(FrameType::repeat, 0, 0, 1));
  site.says(encode_signal(FrameType::cancel, 0, 0, 1));
  EXPECT_FALSE(site.session.called_off(other));
  site.session.submit(other, update_of());
  for (int turn = 0; turn < 3; ++turn) EXPECT_FALSE(site.next());
  EXPECT_TRUE(site.host.states().current(0)->compression.empty());
  EXPECT_FALSE(site.host.states().current(1)->compression.empty());
  site.session.stop("a signal");
  EXPECT_EQ(site.server.count(FrameType::update, 0), 0);
  EXPECT_EQ(site.server.count(FrameType::leave, 0), 2);
}

TEST(ClientSession, AFailureTakesOneClientOutAndTheLastOneEndsIt) {
  Conversation site({{0, 1}, std::chrono::hours(1)});
  for (const ClientId client : {0, 1}) {
    EXPECT_FALSE(site.session.end());
    site.welcomes(client);
    site.asks(client, 1);
    EXPECT_FALSE(site.session.submit(site.work(), Fault{FaultKind::failed, "diverged"}));
    EXPECT_EQ(decode_text(site.server.sent.back().frame).value(), "diverged");
  }
  EXPECT_TRUE(site.session.end());
  EXPECT_TRUE(site.session.is_out());
}

TEST(ClientSession, HandsAPhaseWithoutAFunctionToTheCaller) {
  Conversation site;
  site.journey.handle(kPhase, {.subject = "a question"});
  site.welcomes(0);
  site.says(request(0, 1, {.task = kPhase}).first);
  const Assignment question = site.work();
  EXPECT_THROW(site.session.submit(question, update_of()), std::logic_error);
  EXPECT_TRUE(site.session.reply(question, CompressedUpdate{{}, content_of({8})}));
  site.says(request(0, 1, {.task = kPhase}).first);
  EXPECT_FALSE(site.next());
  EXPECT_EQ(site.server.count(FrameType::update, 0), 2);
  EXPECT_EQ(floats_in(site.server.sent.back().frame), Floats{8});

  site.asks(0, 2);
  EXPECT_THROW(site.session.reply(site.work(), CompressedUpdate{}), std::logic_error) << "past the noise";
}

TEST(ClientSession, SpeaksToEachShard) {
  const std::vector<std::string> addresses{"first", "second"};
  std::vector<std::string> reached;
  Conversation site({{0}, std::chrono::hours(1), [&](ClientId, const auto& shards) { reached = shards; }},
                    {{"server.shards", "2"}});
  site.welcomes(0);
  site.says(encode_roster(0, 0, addresses));
  site.welcomes(0, 1);
  const Compressed high = content_of({3, 4});
  const Parcel models = ModelEncoder(0).encode(1, 0, content_of({1, 2}), {&high, 1});
  site.says(models[1], 1);
  site.says(models[0], 0);
  const Assignment work = site.work();
  EXPECT_EQ(reached, addresses);
  EXPECT_EQ(site.server.count(FrameType::hello, 1), 1);
  EXPECT_EQ(Floats(work.model.values.begin(), work.model.values.end()), kModel);
  site.session.submit(work, update_of());
  EXPECT_EQ(site.server.sent.back().from, 1);
  EXPECT_EQ(floats_in(site.server.sent.back().frame), (Floats{kStep[2], kStep[3]}));
}

TEST(ClientSession, ThrowsForARefusalAFailedRunAndSilence) {
  Conversation refused;
  refused.says(encode_text(FrameType::refuse, 0, 0, "another model"));
  EXPECT_THROW(refused.next(), RefusedByServer);

  Conversation failed;
  failed.says(encode_finish(0, 0, "too few clients", false));
  EXPECT_THROW(failed.next(), RunEnded);

  Conversation silent({{0}, std::chrono::seconds(0)});
  EXPECT_THROW(silent.session.next(Clock::time_point::max()), RunError);
}

TEST(ClientSession, LeavesOnRequest) {
  Conversation site({{0, 1}, std::chrono::hours(1)});
  site.session.leave("closing time");
  EXPECT_EQ(site.server.count(FrameType::leave, 0), 2);
  EXPECT_EQ(site.session.end(), "closing time");
  EXPECT_FALSE(site.next());
}

}  // namespace
}  // namespace gossamer::sessions
