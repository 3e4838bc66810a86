// Who has no key, or another's, or somebody else's bytes: however often they try, a server with keys hears
// none of them, and goes on with its clients. GOSSAMER_ATTEMPTS=N tries so often.
#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <atomic>
#include <cstdlib>
#include <mutex>
#include <thread>

#include "comms/security/curve_keys.h"
#include "comms/zmq/zmq_transport.h"
#include "core/error.h"
#include "core/files.h"
#include "tests/comms/transport_conformance.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

int attempts() {
  const char* const text = std::getenv("GOSSAMER_ATTEMPTS");
  return text != nullptr ? std::atoi(text) : 30;
}

int port_of(const std::string& endpoint) { return std::stoi(endpoint.substr(endpoint.rfind(':') + 1)); }

Descriptor connect_to(int port) {
  Descriptor line(::socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(line.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    return Descriptor();
  return line;
}

void send_all(int line, const std::string& bytes) {
  static_cast<void>(::send(line, bytes.data(), bytes.size(), MSG_NOSIGNAL));
}

// Until the other end hangs up; false if it has not within two seconds.
bool is_hung_up_on(int line) {
  for (;;) {
    pollfd waiting{line, POLLIN, 0};
    if (::poll(&waiting, 1, 2000) != 1) return false;
    char bytes[4096];
    if (::recv(line, bytes, sizeof bytes, 0) <= 0) return true;
  }
}

// Whether the other end says this within two seconds.
bool hears(int line, const std::string& word) {
  std::string heard;
  while (heard.find(word) == std::string::npos) {
    pollfd waiting{line, POLLIN, 0};
    char bytes[4096];
    const ssize_t got = ::poll(&waiting, 1, 2000) == 1 ? ::recv(line, bytes, sizeof bytes, 0) : 0;
    if (got <= 0) return false;
    heard.append(bytes, static_cast<std::size_t>(got));
  }
  return true;
}

// Otherwise a short message that follows another one waits for an acknowledgement, tens of milliseconds.
void send_at_once(int line) {
  const int yes = 1;
  EXPECT_EQ(::setsockopt(line, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes), 0);
}

// Somebody between a client and the server, who hears all bytes and may change one of the client's.
class Eavesdropper {
 public:
  explicit Eavesdropper(int server) : server_(server), door_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    EXPECT_EQ(::bind(door_.get(), reinterpret_cast<const sockaddr*>(&address), length), 0);
    EXPECT_EQ(::listen(door_.get(), 16), 0);
    EXPECT_EQ(::getsockname(door_.get(), reinterpret_cast<sockaddr*>(&address), &length), 0);
    port_ = ntohs(address.sin_port);
    thread_ = std::thread([this] { listen(); });
  }
  ~Eavesdropper() {
    ends_ = true;
    thread_.join();
  }

  std::string endpoint() const { return "tcp://127.0.0.1:" + std::to_string(port_); }
  // What the newest client has sent.
  std::string heard() {
    const std::lock_guard lock(mutex_);
    return heard_;
  }
  int changes() const { return changes_; }
  // From the next client on: changes the byte at this place.
  void change(std::size_t place) { place_ = place; }

 private:
  void listen() {
    while (!ends_) {
      pollfd waiting{door_.get(), POLLIN, 0};
      if (::poll(&waiting, 1, 5) != 1) continue;
      const Descriptor client(::accept(door_.get(), nullptr, nullptr));
      const Descriptor server = connect_to(server_);
      send_at_once(client.get());
      send_at_once(server.get());
      {
        const std::lock_guard lock(mutex_);
        heard_.clear();
      }
      while (!ends_ && pass(client.get(), server.get())) {
      }
    }
  }
  bool pass(int client, int server) {
    pollfd waiting[]{{client, POLLIN, 0}, {server, POLLIN, 0}};
    if (::poll(waiting, 2, 5) < 1) return true;
    char bytes[4096];
    if (waiting[1].revents != 0) {
      const ssize_t got = ::recv(server, bytes, sizeof bytes, 0);
      if (got <= 0) return false;
      send_all(client, {bytes, static_cast<std::size_t>(got)});
    }
    if (waiting[0].revents != 0) {
      const ssize_t got = ::recv(client, bytes, sizeof bytes, 0);
      if (got <= 0) return false;
      const std::lock_guard lock(mutex_);
      std::string part(bytes, static_cast<std::size_t>(got));
      if (place_ >= heard_.size() && place_ < heard_.size() + part.size()) {
        part[place_ - heard_.size()] ^= 1;
        ++changes_;
      }
      heard_ += part;
      send_all(server, part);
    }
    return true;
  }

  const int server_;
  const Descriptor door_;
  int port_ = 0;
  std::atomic<bool> ends_ = false;
  std::atomic<int> changes_ = 0;
  std::atomic<std::size_t> place_ = std::numeric_limits<std::size_t>::max();
  std::mutex mutex_;
  std::string heard_;
  std::thread thread_;
};

class Strangers : public testing::Test {
 protected:
  Strangers() {
    keys_.fill(2);
    ZmqServerSettings settings;
    settings.listen = "tcp://127.0.0.1:*";
    settings.limits.max_payload_bytes = 1000;
    settings.keys = {read_secret_key(keys_.server_secret()), keys_.clients(), 2};
    server_ = make_zmq_server(settings);
  }

  std::unique_ptr<Transport> client(const std::string& endpoint, const std::string& secret_key) const {
    ZmqClientSettings settings;
    settings.connect = endpoint;
    settings.reconnect_min = 10ms;
    settings.limits.max_payload_bytes = 1000;
    settings.keys = ZmqClientKeys{secret_key, read_public_key(keys_.server_public())};
    return make_zmq_client(settings);
  }
  std::string key(ClientId id) const { return read_secret_key(keys_.client_secret(id)); }
  static Frame hello_of(ClientId id) { return encode_hello(1, id, {}); }

  // The server has heard nobody, and still hears a client.
  void expect_only_clients_are_heard() {
    const auto honest = client(server_->endpoint(), key(0));
    expect_sent(*honest, 0, hello_of(0));
    for (;;) {
      const auto next = next_item(*server_);
      if (!next) continue;  // a connection that has ended
      EXPECT_EQ(next.value().frame.header.type, FrameType::hello);
      EXPECT_EQ(next.value().frame.header.client, 0);
      break;
    }
    EXPECT_FALSE(server_->receive(in(50ms)).ok());
  }

  TemporaryFolder folder_;
  KeyFolder keys_{folder_ / "keys"};
  std::unique_ptr<Transport> server_;
};

TEST_F(Strangers, WithoutAKeyThatIsAdmitted) {
  for (int i = 0; i < attempts(); ++i) {
    const auto stranger = client(server_->endpoint(), make_curve_pair().secret_key);
    EXPECT_THROW(
        {
          static_cast<void>(stranger->send(0, hello_of(0)));
          for (const auto deadline = soon(); Transport::Clock::now() < deadline;)
            static_cast<void>(stranger->receive(deadline));
        },
        ConfigError);
  }
  expect_only_clients_are_heard();
}

TEST_F(Strangers, InTheNameOfAnother) {
  const auto rogue = client(server_->endpoint(), key(1));
  int refused = 0;
  for (int i = 0; i < attempts(); ++i) {
    expect_sent(*rogue, 0, i % 2 == 0 ? hello_of(0) : update_frame(0, 1, random_bytes(100, 1)));
    if (i % 2 != 0) continue;
    const auto answer = expect_message(*rogue);
    refused += answer && answer->frame.header.type == FrameType::refuse ? 1 : 0;
  }
  EXPECT_EQ(refused, (attempts() + 1) / 2);
  expect_only_clients_are_heard();
}

TEST_F(Strangers, WithWhatAClientHasSentBefore) {
  Eavesdropper line(port_of(server_->endpoint()));
  {
    const auto honest = client(line.endpoint(), key(1));
    expect_sent(*honest, 0, hello_of(1));
    ASSERT_TRUE(expect_message(*server_));
  }
  // The commands of the handshake (RFC 26), behind their flags and lengths. Each in its turn: a server hangs
  // up on whoever speaks too early, whatever is said.
  const std::string heard = line.heard();
  const std::size_t initiate = heard.find("\x08INITIATE");
  const std::size_t message = heard.find("\7MESSAGE");
  ASSERT_LT(initiate, message);
  ASSERT_NE(message, std::string::npos);
  const std::string first = heard.substr(0, initiate - 9);
  const std::string second = heard.substr(first.size(), message - 2 - first.size());
  for (int i = 0; i < attempts(); ++i) {
    const Descriptor again = connect_to(port_of(server_->endpoint()));
    send_all(again.get(), first);
    ASSERT_TRUE(hears(again.get(), "WELCOME"));
    send_all(again.get(), second);
    ASSERT_TRUE(is_hung_up_on(again.get()));
  }
  expect_only_clients_are_heard();
}

TEST_F(Strangers, WhoChangeAByteOfAClients) {
  Eavesdropper line(port_of(server_->endpoint()));
  std::size_t hello = 0;
  {
    const auto honest = client(line.endpoint(), key(1));
    expect_sent(*honest, 0, hello_of(1));
    ASSERT_TRUE(expect_message(*server_));
    // What follows a handshake travels in messages of this name (RFC 26).
    hello = line.heard().find("\7MESSAGE");
    ASSERT_NE(hello, std::string::npos);
    line.change(hello + 40);
  }
  for (int i = 0; i < attempts(); ++i) {
    const int before = line.changes();
    const auto honest = client(line.endpoint(), key(1));
    static_cast<void>(honest->send(0, hello_of(1)));
    // The changed byte has passed; what the server makes of it, it tells nobody.
    const auto deadline = soon();
    while (line.changes() == before && Transport::Clock::now() < deadline) std::this_thread::yield();
    ASSERT_GT(line.changes(), before);
  }
  expect_only_clients_are_heard();
}

TEST_F(Strangers, WhoSpeakPlainly) {
  // ZMTP 3.0 without security, and a hello; HTTP; nothing that means anything.
  const std::string greeting = std::string("\xFF\0\0\0\0\0\0\0\1\x7F\3\0NULL", 16) + std::string(48, '\0');
  const std::string ready("\4\x19\5READY\x0BSocket-Type\0\0\0\6DEALER", 27);
  const std::vector<std::string> words{greeting + ready + std::string("\0\5hello", 7),
                                       "GET / HTTP/1.1\r\n\r\n", std::string(1000, 'x')};
  for (int i = 0; i < attempts(); ++i) {
    const Descriptor plain = connect_to(port_of(server_->endpoint()));
    ASSERT_GE(plain.get(), 0);
    send_all(plain.get(), words[static_cast<std::size_t>(i) % words.size()]);
  }
  expect_only_clients_are_heard();
}

}  // namespace
}  // namespace gossamer
