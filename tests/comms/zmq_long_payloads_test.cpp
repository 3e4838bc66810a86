#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <string>

#include "comms/payloads/long_payloads.h"
#include "comms/zmq/zmq_transport.h"
#include "tests/comms/slow_line.h"
#include "tests/comms/transport_conformance.h"

namespace gossamer {
namespace {

std::unique_ptr<Transport> server(const ZmqLimits& limits) {
  ZmqServerSettings settings;
  settings.listen = "tcp://127.0.0.1:0";
  settings.limits = limits;
  return make_zmq_server(settings);
}

std::unique_ptr<Transport> client(const std::string& endpoint, const ZmqLimits& limits) {
  ZmqClientSettings settings;
  settings.connect = endpoint;
  settings.reconnect_min = 10ms;
  settings.limits = limits;
  return make_zmq_client(settings);
}

Rank meet_client(Transport& server, Transport& client, ClientId id) {
  for (int attempt = 0; attempt < 30; ++attempt) {
    expect_sent(client, 0, encode_hello(1, id, Hello{1, 2, 3, 4}));
    const auto message = server.receive(in(1s));
    if (message) return message.value().from;
  }
  ADD_FAILURE() << "no hello arrived";
  return -1;
}

TEST(ZmqLongPayloads, GoOnWhereTheLineBroke) {
  constexpr std::size_t kBytes = 12'000'000, kBreak = 6'000'000;
  ZmqLimits limits;
  limits.max_payload_bytes = kBytes;
  const auto server = gossamer::server(limits);
  SlowLine line(server->endpoint(), 50'000'000);
  const auto client = gossamer::client(line.endpoint(), limits);
  meet_client(*server, *client, 1);
  const Frame update = update_frame(1, 1, random_bytes(kBytes, 1));
  expect_sent(*client, 0, update);
  const auto deadline = soon();
  while (line.bytes_up() < kBreak && Transport::Clock::now() < deadline) std::this_thread::yield();
  line.break_off();
  EXPECT_EQ(next_item(*client).fault().kind, FaultKind::disconnected);
  EXPECT_EQ(next_item(*server).fault().kind, FaultKind::disconnected);
  meet_client(*server, *client, 1);
  expect_sent(*client, 0, update);
  const auto arrived = expect_message(*server);
  ASSERT_TRUE(arrived);
  EXPECT_TRUE(equal(arrived->frame.payload, update.payload));
  // Beside the first part only what lay in buffers moves twice.
  EXPECT_LT(line.bytes_up(), kBytes + kBreak - kFirstPart);
}

TEST(ZmqLongPayloads, BeyondTheLimitEndTheConnection) {
  ZmqLimits limits;
  limits.max_payload_bytes = 3 * kFirstPart;
  const auto server = gossamer::server(limits);
  const auto client = gossamer::client(server->endpoint(), limits);
  const Rank rank = meet_client(*server, *client, 1);
  expect_sent(*client, 0, update_frame(1, 1, random_bytes(3 * kFirstPart + 1, 1)));
  EXPECT_EQ(next_item(*server).fault().kind, FaultKind::malformed);
  const auto lost = next_item(*server);
  ASSERT_FALSE(lost.ok());
  EXPECT_EQ(lost.fault().kind, FaultKind::disconnected);
  EXPECT_EQ(lost.fault().peer, rank);
  EXPECT_EQ(next_item(*client).fault().kind, FaultKind::disconnected);
}

// Several at once do not fit; each gets its turn, and those that wait stay connected.
TEST(ZmqLongPayloads, TakeTurnsForMemory) {
  constexpr std::size_t kBytes = 4'000'000;
  constexpr ClientId kSenders = 5;
  ZmqLimits limits;
  limits.max_payload_bytes = kBytes;
  limits.incoming_bytes = kBytes;
  limits.heartbeat_interval = 20ms;
  const auto server = gossamer::server(limits);
  std::vector<std::unique_ptr<Transport>> clients;
  for (ClientId id = 0; id < kSenders; ++id) {
    clients.push_back(gossamer::client(server->endpoint(), limits));
    meet_client(*server, *clients.back(), id);
  }
  for (ClientId id = 0; id < kSenders; ++id)
    expect_sent(*clients[static_cast<std::size_t>(id)], 0,
                update_frame(id, 1, random_bytes(kBytes, static_cast<std::uint64_t>(id))));
  for (ClientId count = 0; count < kSenders; ++count) {
    const auto message = expect_message(*server);
    ASSERT_TRUE(message);
    const auto id = static_cast<std::uint64_t>(message->frame.header.client);
    EXPECT_TRUE(equal(message->frame.payload, random_bytes(kBytes, id)));
  }
}

std::uint64_t most_memory() {
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;) {
    std::uint64_t kilobytes = 0;
    if (word == "VmHWM:" && status >> kilobytes) return kilobytes * 1024;
  }
  throw std::runtime_error("no VmHWM");
}

// GOSSAMER_TRANSFER_BYTES=5368709120 tries what a model of 1.3 billion floats needs.
TEST(ZmqLongPayloads, TakeTheirOwnMemoryAndLittleMore) {
  const char* const wanted = std::getenv("GOSSAMER_TRANSFER_BYTES");
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
  constexpr std::uint64_t kBytes = 20'000'000, kMore = 1U << 30U;  // sanitizers keep what was freed
#else
  constexpr std::uint64_t kBytes = 200'000'000, kMore = 64U << 20U;
#endif
  const std::uint64_t bytes = wanted == nullptr ? kBytes : std::stoull(wanted);
  ZmqLimits limits;
  limits.max_payload_bytes = bytes;
  int channel[2];
  ASSERT_EQ(pipe(channel), 0);
  const pid_t child = fork();  // before this process has a thread
  ASSERT_GE(child, 0);
  if (child == 0) {
    std::string endpoint(100, '\0');
    const ssize_t length = read(channel[0], endpoint.data(), endpoint.size());
    endpoint.resize(static_cast<std::size_t>(std::max<ssize_t>(length, 0)));
    const auto client = gossamer::client(endpoint, limits);
    const std::uint64_t before = most_memory();
    std::uint64_t checksum = 0;
    {
      const Frame update = update_frame(1, 1, random_bytes(bytes, 1));
      checksum = update.header.payload_checksum;
      static_cast<void>(client->send(0, encode_hello(1, 1, {})));
      static_cast<void>(client->send(0, update));
    }
    const auto deadline = in(300s);
    auto back = client->receive(deadline);
    while (back && back.value().frame.header.type == FrameType::heartbeat) back = client->receive(deadline);
    const bool same = back && back.value().frame.header.payload_checksum == checksum;
    _exit(!same ? 1 : most_memory() - before > bytes + kMore ? 2 : 0);
  }
  const auto server = gossamer::server(limits);
  const std::string endpoint = server->endpoint();
  ASSERT_EQ(write(channel[1], endpoint.data(), endpoint.size()), static_cast<ssize_t>(endpoint.size()));
  const std::uint64_t before = most_memory();
  const auto hello = server->receive(in(300s));
  ASSERT_TRUE(hello.ok()) << hello.fault().reason;
  auto update = server->receive(in(300s));
  ASSERT_TRUE(update.ok()) << update.fault().reason;
  EXPECT_LT(most_memory() - before, bytes + kMore);
  RecordProperty("receiver_bytes", std::to_string(most_memory() - before));
  const Rank from = update.value().from;
  expect_sent(*server, from, encode_model(1, 1, 1, 0, {bytes / 4, std::move(update.value().frame.payload)}));
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_TRUE(WIFEXITED(status));
  EXPECT_EQ(WEXITSTATUS(status), 0) << "1: another payload came back; 2: it took more memory";
  close(channel[0]);
  close(channel[1]);
}

}  // namespace
}  // namespace gossamer
