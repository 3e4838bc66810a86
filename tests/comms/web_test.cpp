// Addresses, proxies, and frames through both relays.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "comms/codec.h"
#include "comms/joining/link_check.h"
#include "comms/web/address.h"
#include "comms/web/relay.h"
#include "comms/zmq/zmq_transport.h"
#include "core/error.h"

namespace gossamer {
namespace {

TEST(HostAndPort, IsSplitAtTheLastColonOutsideBrackets) {
  const auto parts = [](const char* text, const char* default_port = "") {
    const auto [host, port, has_brackets] = split_host_and_port(text, default_port).value_or(HostAndPort{});
    return host + (has_brackets ? "] " : " ") + port;
  };
  EXPECT_EQ(parts("a:65535"), "a 65535");
  EXPECT_EQ(parts("[::1]:*"), "::1] *");
  EXPECT_EQ(parts("[::1]", "80"), "::1] 80");
  for (const char* text : {"", "a", "a:", ":1", "[]:1", "[::1]", "a:65536", "a:-0", "a:+1", "a: 1", "a:1x"})
    EXPECT_EQ(parts(text), " ") << text;
}

TEST(WebAddress, HasDefaultsAndRefusesOtherText) {
  EXPECT_EQ(parse_web_address("key", "wss://Study.org").text(), "wss://study.org:443");
  EXPECT_EQ(parse_web_address("key", "ws://[::1]/a/b?c").text(), "ws://[::1]:80/a/b?c");
  for (const char* text :
       {"wss://", "wss://a:", "wss://a:65536", "wss://a b", "wss://a/b\r\nc", "wss://[a]", "wss://::1"})
    EXPECT_THROW(parse_web_address("key", text), ConfigError) << text;
}

TEST(WebAddress, AProxyHasExceptions) {
  const auto has_proxy = [](const std::string& host, const char* exceptions) {
    return proxy_for(parse_web_address("key", "wss://" + host), "proxy:3128", exceptions).has_value();
  };
  for (const char* exceptions : {"*", "other, study.org", ".STUDY.org", "*.study.org", "a.study.org:443"})
    EXPECT_FALSE(has_proxy("a.study.org", exceptions)) << exceptions;
  for (const char* exceptions : {"", ",", "udy.org", "a.study.org:80", "b.a.study.org", "10.0.0.0/8"})
    EXPECT_TRUE(has_proxy("a.study.org", exceptions)) << exceptions;
  EXPECT_FALSE(has_proxy("10.127.0.1", "10.0.0.0/9"));
  EXPECT_TRUE(has_proxy("10.128.0.1", "10.0.0.0/9,0.1,10.128.0.1/33"));
  EXPECT_FALSE(has_proxy("[fd00::1]", "fc00::/7"));
  EXPECT_FALSE(has_proxy("localhost", ""));
  EXPECT_FALSE(has_proxy("a.study.org.", "study.org"));
  EXPECT_FALSE(has_proxy("a.study.org", "study.org."));
}

TEST(WebAddress, AProxysPasswordIsDecodedAndInNoMessage) {
  const WebAddress server = parse_web_address("key", "wss://study.org");
  const Proxy proxy = proxy_for(server, "http://me:a%2Fb@c%41@proxy:8080/", "").value_or(Proxy{});
  EXPECT_EQ(proxy.credentials, "me:a/b@cA");
  EXPECT_EQ(proxy.address.authority(), "proxy:8080");
  EXPECT_THAT([&] { proxy_for(server, "socks5://me:secret@proxy", ""); },
              testing::ThrowsMessage<ConfigError>(testing::Not(testing::HasSubstr("secret"))));
}

TEST(WebRelay, CarriesLongFrames) {
  const auto next = [](Transport& transport) {
    for (;;) {
      Message message = transport.receive(Transport::Clock::now() + std::chrono::minutes(2)).value();
      if (message.frame.header.type != FrameType::heartbeat) return message;
    }
  };
  const ZmqLimits limits{.max_payload_bytes = 1 << 22};
  auto server =
      make_zmq_server({.listen = "ws://127.0.0.1:*", .insecure = true, .limits = limits, .tls = TlsFiles{}});
  const ZmqClientSettings settings{.connect = server->endpoint(), .limits = limits, .tls = TlsFiles{}};
  EXPECT_FALSE(find_link_failure(settings));
  const auto client = make_zmq_client(settings);
  const Frame sent =
      make_frame({.type = FrameType::update}, SharedBytes::of(ByteBuffer(3'000'001, std::byte{7})));
  ASSERT_TRUE(client->send(0, sent));
  const Message received = next(*server);
  EXPECT_EQ(received.frame.header, sent.header);
  ASSERT_TRUE(server->send(received.from, encode_finish(0, 0, "rounds", true)));
  EXPECT_EQ(decode_text(next(*client).frame).value(), "rounds");
  server.reset();
  EXPECT_EQ(find_link_failure(settings).value_or(LinkFailure{LinkStep::name, ""}).step, LinkStep::connection);
}

// With plain sockets, since libzmq may drop a message that arrives together with the end of its connection.
TEST(WebRelay, CarriesTheLastBytesOfAClosedEnd) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  auto* const name = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
  ASSERT_EQ(bind(listener, name, size), 0);
  ASSERT_EQ(listen(listener, 1), 0);
  ASSERT_EQ(getsockname(listener, name, &size), 0);
  auto at_server =
      make_server_relay({"ws", "127.0.0.1", "*", "/"}, {}, ntohs(address.sin_port), std::chrono::minutes(2));
  const auto at_client = make_client_relay(parse_web_address("key", at_server->endpoint()), {});
  ASSERT_EQ(getsockname(at_client->listening_descriptor(), name, &size), 0);
  ASSERT_EQ(connect(client, name, size), 0);
  const int server = accept(listener, nullptr, nullptr);
  std::string received(8, ' ');
  ASSERT_EQ(write(client, "a", 1), 1);
  ASSERT_EQ(read(server, received.data(), 1), 1);

  ASSERT_EQ(write(server, "last", 4), 4);
  close(server);
  shutdown(client, SHUT_WR);
  at_server.reset();
  EXPECT_EQ(recv(client, received.data(), received.size(), MSG_WAITALL), 4);
  EXPECT_EQ(received, "last    ");
  close(client);
  close(listener);
}

}  // namespace
}  // namespace gossamer
