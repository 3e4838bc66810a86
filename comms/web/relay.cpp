#include "comms/web/relay.h"

#include <netinet/tcp.h>
#include <pthread.h>

#include <algorithm>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/read.hpp>
#include <csignal>
#include <list>
#include <mutex>
#include <thread>
#include <utility>

#include "comms/web/dialer.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

constexpr std::chrono::seconds kRequestTimeout{10}, kDrainTimeout{2};
constexpr std::uint32_t kMostRequestBytes = 16 << 10;
// A connection that was sent more bytes than this is an admitted peer's, since libzmq's handshake is shorter.
constexpr std::uint64_t kMostHandshakeBytes = 400;
constexpr std::ptrdiff_t kMostUnadmitted = 512;

// Starts a thread with all signals blocked: they belong to the program's threads, and OpenSSL raises SIGPIPE.
template <class Body>
std::thread thread_without_signals(Body body) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::thread thread(std::move(body));
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return thread;
}

// Resolves the address to listen on. Of several addresses, takes the first that belongs to this machine.
Tcp::endpoint resolve_listen_endpoint(asio::io_context& io, const WebAddress& address) {
  const std::string host = address.host == "*"           ? "0.0.0.0"
                           : address.host == "localhost" ? "127.0.0.1"
                                                         : address.host;
  const auto all = Tcp::resolver(io).resolve(host, address.port == "*" ? "0" : address.port,
                                             Tcp::resolver::numeric_service);
  for (const auto& one : all) {
    Tcp::socket socket(io);
    NetError error;
    socket.open(one.endpoint().protocol(), error);
    socket.bind({one.endpoint().address(), 0}, error);
    if (!error) return one;
  }
  return *all.begin();
}

class ListeningRelay final : public Relay {
 public:
  // A callback that turns a new connection into a tunnel.
  using OpenTunnel = std::function<std::shared_ptr<Tunnel>(Tcp::socket, ListeningRelay&)>;

  ListeningRelay(WebAddress address, OpenTunnel open) : open_(std::move(open)) {
    acceptor_ = Tcp::acceptor(io_, resolve_listen_endpoint(io_, address));
    listener_ = acceptor_.native_handle();
    close_on_exec(listener_);
    address.port = std::to_string(acceptor_.local_endpoint().port());
    endpoint_ = address.text();
    accept();
    thread_ = thread_without_signals([this] { run(); });
  }

  ~ListeningRelay() override {
    asio::post(io_, [this] { io_.stop(); });
    thread_.join();
  }
  ListeningRelay(const ListeningRelay&) = delete;
  ListeningRelay& operator=(const ListeningRelay&) = delete;

  std::string endpoint() const override { return endpoint_; }
  int listening_descriptor() const override { return listener_; }

  std::optional<LinkFailure> take_failure() override {
    const std::lock_guard lock(mutex_);
    return std::exchange(failure_, std::nullopt);
  }

  void record_failure(std::optional<LinkFailure> failure) {
    const std::lock_guard lock(mutex_);
    failure_ = std::move(failure);
  }

 private:
  void run() noexcept {
    try {
      io_.run();
      acceptor_.close();
      for (const auto& weak : tunnels_) {
        if (const auto tunnel = weak.lock(); tunnel && !tunnel->is_forwarding()) tunnel->close();
      }
      io_.restart();
      io_.run_for(kDrainTimeout);
    } catch (const std::exception& error) {
      log_error("the WebSocket relay at " + endpoint_ + " has failed: " + error.what());
    }
  }

  void accept() {
    acceptor_.async_accept([this](NetError error, Tcp::socket socket) {
      if (!acceptor_.is_open()) return;
      evict_oldest_unadmitted(error ? 1 : kMostUnadmitted);
      if (!error) tunnels_.push_back(open_(std::move(socket), *this));
      // Pause after an error: without a free descriptor, the next attempt would fail at once.
      pause_.expires_after(std::chrono::milliseconds(error ? 100 : 0));
      pause_.async_wait([this](NetError) { accept(); });
    });
  }

  // Closes the oldest unadmitted connection if there are too many: a real site is admitted in a moment.
  void evict_oldest_unadmitted(std::ptrdiff_t most_unadmitted) {
    std::erase_if(tunnels_, [](const auto& weak) {
      const auto tunnel = weak.lock();
      return !tunnel || tunnel->bytes_sent() > kMostHandshakeBytes;
    });
    if (std::ssize(tunnels_) < most_unadmitted) return;
    tunnels_.front().lock()->close();
    tunnels_.pop_front();
  }

  OpenTunnel open_;  // outlives the pending operations
  asio::io_context io_{1};
  Tcp::acceptor acceptor_{io_};
  asio::steady_timer pause_{io_};
  std::list<std::weak_ptr<Tunnel>> tunnels_;  // tunnels whose peers are not admitted yet
  int listener_ = -1;
  std::string endpoint_;
  std::mutex mutex_;  // guards failure_
  std::optional<LinkFailure> failure_;
  std::thread thread_;
};

// A server's side of the handshakes. Any failure drops the last reference to the tunnel.
struct ServerHandshake : std::enable_shared_from_this<ServerHandshake> {
  ServerHandshake(std::shared_ptr<Tunnel> accepted, std::uint16_t inner)
      : tunnel(std::move(accepted)), port(inner) {
    request.header_limit(kMostRequestBytes);
  }

  void read_request() {
    const TlsStream::Done answer = [self = shared_from_this()](NetError error, std::size_t) {
      if (error) return;
      self->tunnel->web_socket().async_accept(self->request.get(), [self](NetError refusal) {
        if (!refusal) self->connect();
      });
    };
    http::async_read_header(tunnel->stream(), received, request, answer);
  }

  void connect() const {
    tunnel->local_socket().async_connect({asio::ip::address_v4::loopback(), port},
                                         [held = tunnel](NetError error) {
                                           if (!error) held->start_forwarding();
                                         });
  }

  std::shared_ptr<Tunnel> tunnel;
  std::uint16_t port;
  beast::flat_buffer received{kMostRequestBytes};
  http::request_parser<http::empty_body> request;
};

std::unique_ptr<Relay> make_relay(const WebAddress& listen, ListeningRelay::OpenTunnel open) {
  try {
    return std::make_unique<ListeningRelay>(listen, std::move(open));
  } catch (const boost::system::system_error& error) {
    throw TransportError("cannot listen on " + listen.text() + ": " + error.code().message());
  }
}

}  // namespace

std::unique_ptr<Relay> make_client_relay(const WebAddress& server, const TlsFiles& tls) {
  const auto open = [route = std::make_shared<Route>(server, tls)](Tcp::socket local, ListeningRelay& relay) {
    Tcp::socket outer(local.get_executor());
    auto tunnel = std::make_shared<Tunnel>(std::move(outer), std::move(local));
    dial(*route, tunnel, [tunnel, &relay](std::optional<LinkFailure> failure) {
      if (!failure) tunnel->start_forwarding();
      relay.record_failure(std::move(failure));
    });
    return tunnel;
  };
  return make_relay({"tcp", "127.0.0.1", "*", "/"}, open);
}

std::unique_ptr<Relay> make_server_relay(const WebAddress& listen, const TlsFiles& tls, std::uint16_t port,
                                         std::chrono::milliseconds patience) {
  const auto certificate = listen.scheme == "wss" ? std::make_shared<ServerTls>(tls) : nullptr;
  const int patience_ms = static_cast<int>(std::min<std::int64_t>(patience.count(), 1 << 30));
  return make_relay(listen, [=](Tcp::socket outer, ListeningRelay&) {
    setsockopt(outer.native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof patience_ms);
    Tcp::socket local(outer.get_executor());
    auto tunnel = std::make_shared<Tunnel>(std::move(outer), std::move(local));
    tunnel->close_after(kRequestTimeout);
    const auto acceptance = std::make_shared<ServerHandshake>(tunnel, port);
    if (!certificate) {
      acceptance->read_request();
      return tunnel;
    }
    tunnel->stream().start_tls(certificate->context(), "", [acceptance](NetError error, std::size_t) {
      if (!error) acceptance->read_request();
    });
    return tunnel;
  });
}

std::optional<LinkFailure> find_connection_failure(const WebAddress& server, const TlsFiles& tls) {
  Route route(server, tls);
  std::optional<LinkFailure> outcome;
  asio::io_context io(1);
  // Give the tunnel an open dummy as its local socket, since the dialer stops if that socket is closed.
  dial(route, std::make_shared<Tunnel>(Tcp::socket(io), Tcp::socket(io, Tcp::v4())),
       [&](std::optional<LinkFailure> failure) { outcome = std::move(failure); });
  thread_without_signals([&] { io.run(); }).join();
  return outcome;
}

}  // namespace gossamer
