// Connections with keys: who is let in, as whom, and what the others are told.
#include <gmock/gmock.h>

#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_greeting.h"
#include "comms/zmq/zmq_transport.h"
#include "core/error.h"
#include "tests/comms/transport_conformance.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using testing::AllOf;
using testing::HasSubstr;

constexpr ClientId kClients = 4;

class ZmqKeys : public testing::Test {
 protected:
  ZmqKeys() { keys_.fill(kClients); }

  std::unique_ptr<Transport> server(bool has_keys = true) const {
    ZmqServerSettings settings;
    settings.listen = "tcp://127.0.0.1:*";
    settings.limits.max_payload_bytes = 1000;
    if (has_keys) settings.keys = {read_secret_key(keys_.server_secret()), keys_.clients(), kClients};
    return make_zmq_server(settings);
  }

  static std::unique_ptr<Transport> client(const Transport& server, std::optional<ZmqClientKeys> keys) {
    ZmqClientSettings settings;
    settings.connect = server.endpoint();
    settings.reconnect_min = 10ms;
    settings.reconnect_max = 100ms;
    settings.limits.max_payload_bytes = 1000;
    settings.keys = std::move(keys);
    return make_zmq_client(settings);
  }
  std::unique_ptr<Transport> client(const Transport& server, ClientId id) const {
    return client(server, ZmqClientKeys{read_secret_key(keys_.client_secret(id)), server_key()});
  }
  std::string server_key() const { return read_public_key(keys_.server_public()); }

  static Frame hello_of(ClientId id) { return encode_hello(1, id, {}); }

  // What ends a client that is not let in.
  static std::string end_of(Transport& client) {
    const auto deadline = soon();
    return message_of<ConfigError>([&] {
      while (Transport::Clock::now() < deadline) static_cast<void>(client.receive(deadline));
    });
  }

  // The server hears the client by this id.
  static void expect_joined(Transport& server, Transport& client, ClientId says, ClientId is) {
    expect_sent(client, 0, hello_of(says));
    const auto message = expect_message(server);
    ASSERT_TRUE(message);
    EXPECT_EQ(message->frame.header.type, FrameType::hello);
    EXPECT_EQ(message->frame.header.client, is);
  }

  TemporaryFolder folder_;
  KeyFolder keys_{folder_ / "keys"};
};

TEST_F(ZmqKeys, AClientTakesPartByItsOwnIdOnly) {
  const auto server = this->server();
  const auto honest = client(*server, 3);
  expect_joined(*server, *honest, 3, 3);
  expect_joined(*server, *client(*server, 1), kUnassignedClient, 1);

  const auto rogue = client(*server, 2);
  expect_sent(*rogue, 0, hello_of(3));
  const auto refusal = expect_message(*rogue);
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->frame.header.type, FrameType::refuse);
  EXPECT_THAT(decode_text(refusal->frame).value_or(""), HasSubstr("its key is that of client 2"));
  // Nor later, once it is in by its own.
  expect_sent(*rogue, 0, hello_of(2));
  expect_sent(*rogue, 0, update_frame(3, 1, random_bytes(100, 1)));
  expect_sent(*rogue, 0, update_frame(2, 2, random_bytes(100, 1)));
  std::vector<ClientId> heard;
  while (heard.size() < 2) {
    const auto next = next_item(*server);
    if (next) heard.push_back(next.value().frame.header.client);
  }
  EXPECT_THAT(heard, testing::ElementsAre(2, 2));
}

TEST_F(ZmqKeys, AnUnknownKeyIsRefusedAndNamed) {
  const auto server = this->server();
  const CurvePair stranger = make_curve_pair();
  const auto refused = client(*server, ZmqClientKeys{stranger.secret_key, server_key()});
  EXPECT_THAT(end_of(*refused), AllOf(HasSubstr(stranger.public_key), HasSubstr("security.clients")));
  EXPECT_THROW(static_cast<void>(refused->send(0, hello_of(0))), ConfigError);
  const auto known = client(*server, 0);
  expect_joined(*server, *known, 0, 0);  // the server's first word of anybody
}

TEST_F(ZmqKeys, OneSideWithoutKeysIsToldSo) {
  const auto with = server();
  const auto without = server(false);
  for (int again = 0; again < 20; ++again) {
    EXPECT_THAT(end_of(*client(*with, std::nullopt)), HasSubstr("admits only clients with keys"));
    EXPECT_THAT(end_of(*client(*without, 0)), HasSubstr("the server has no keys"));
  }
}

TEST_F(ZmqKeys, AServersGreetingAlwaysTellsWhetherItHasKeys) {
  zmq::context_t context;
  const auto asked = [&](const std::string& endpoint, std::chrono::milliseconds patience) {
    return server_has_keys(context, parse_zmq_address("server.connect", endpoint), patience);
  };
  const auto with = server();
  const auto without = server(false);
  for (int again = 0; again < 50; ++again) {
    EXPECT_EQ(asked(with->endpoint(), 20s), true);
    EXPECT_EQ(asked(without->endpoint(), 20s), false);
  }
  EXPECT_EQ(asked("ipc://@gossamer-nobody-listens", 50ms), std::nullopt);
}

TEST_F(ZmqKeys, AnotherServersKeyGetsNothingAcross) {
  const auto server = this->server();
  const auto lost =
      client(*server, ZmqClientKeys{read_secret_key(keys_.client_secret(0)), make_curve_pair().public_key});
  expect_sent(*lost, 0, hello_of(0));
  EXPECT_FALSE(lost->flush(in(300ms)).ok());
  expect_joined(*server, *client(*server, 1), 1, 1);
}

TEST_F(ZmqKeys, ARevokedClientIsPutOutWhileTheServerRuns) {
  const auto server = this->server();
  const auto revoked = client(*server, 0);
  const auto other = client(*server, 1);
  expect_joined(*server, *revoked, 0, 0);
  expect_joined(*server, *other, 1, 1);
  std::filesystem::remove(public_key_file(keys_.clients(), 0));
  const auto loss = next_item(*server);
  ASSERT_FALSE(loss.ok());
  EXPECT_EQ(loss.fault().kind, FaultKind::disconnected);
  EXPECT_EQ(loss.fault().peer, 1);  // the first to speak
  EXPECT_THAT(end_of(*revoked), HasSubstr("security.clients"));
  expect_joined(*server, *other, 1, 1);
}

TEST_F(ZmqKeys, AClientMayBeAddedWhileTheServerRuns) {
  const auto server = this->server();
  const auto first = client(*server, 0);
  expect_joined(*server, *first, 0, 0);
  ASSERT_EQ(keys_.fill(kClients + 1), 1);
  expect_joined(*server, *client(*server, kClients), kClients, kClients);
}

TEST_F(ZmqKeys, OtherServerProcessesShareTheServersKey) {
  const auto server = this->server();
  const auto shard = client(*server, ZmqClientKeys{read_secret_key(keys_.server_secret()), server_key()});
  expect_joined(*server, *shard, kClients + 1, kClients + 1);
  expect_sent(*shard, 0, hello_of(0));
  const auto refusal = expect_message(*shard);
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->frame.header.type, FrameType::refuse);
}

TEST_F(ZmqKeys, BeyondLoopbackKeysArePermissionEnough) {
  ZmqServerSettings settings;
  settings.listen = "tcp://0.0.0.0:*";
  EXPECT_THAT(message_of<ConfigError>([&] { make_zmq_server(settings); }), HasSubstr("security.key_file"));
  settings.keys = {read_secret_key(keys_.server_secret()), keys_.clients(), kClients};
  EXPECT_THAT(make_zmq_server(settings)->endpoint(), HasSubstr("tcp://0.0.0.0:"));
}

// Handshakes are in all stages when the server goes.
TEST_F(ZmqKeys, AServerMayGoWhileClientsKnock) {
  for (int again = 0; again < 10; ++again) {
    auto server = this->server();
    std::vector<std::unique_ptr<Transport>> clients;
    clients.reserve(10);
    for (int i = 0; i < 10; ++i) clients.push_back(client(*server, i % kClients));
    if (again % 2 == 0) expect_joined(*server, *clients.front(), 0, 0);
    server.reset();
  }
}

}  // namespace
}  // namespace gossamer
