#include "cli/fleet/status_server.h"

#include <algorithm>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core.hpp>
#include <boost/beast/http.hpp>
#include <chrono>
#include <limits>
#include <thread>
#include <utility>

#include "comms/web/address.h"
#include "core/error.h"

namespace gossamer {
namespace {

namespace asio = boost::asio;
namespace http = boost::beast::http;
using Tcp = asio::ip::tcp;

constexpr std::chrono::seconds kDeadline{10};
constexpr int kMostSessions = 32;
constexpr std::uint32_t kMostHeaderBytes = 60'000;  // browsers send the cookies of all programs on localhost

// Returns whether a Host header names this machine. Any port passes, because a tunnel has its own.
bool is_loopback_host(std::string_view host) {
  host = host.starts_with('[') ? host.substr(1, host.find(']') - 1) : host.substr(0, host.find(':'));
  boost::system::error_code error;
  const auto ip = asio::ip::make_address(std::string(host), error);
  return error ? boost::beast::iequals({host.data(), host.size()}, "localhost") : ip.is_loopback();
}

// One request and its response; then the connection ends.
class Session : public std::enable_shared_from_this<Session> {
 public:
  Session(Tcp::socket socket, const StatusServer::PathHandler& answer, bool any_host, int& sessions)
      : stream_(std::move(socket)), answer_(answer), any_host_(any_host), sessions_(sessions) {
    ++sessions_;
    parser_.header_limit(kMostHeaderBytes);
    parser_.body_limit(std::numeric_limits<std::uint64_t>::max());  // a body is never kept
  }
  ~Session() { --sessions_; }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  void start() {
    stream_.expires_after(kDeadline);
    http::async_read_header(stream_, buffer_, parser_, [self = shared_from_this()](auto error, std::size_t) {
      if (!error) {
        self->answer();
      } else if (error == http::error::header_limit) {
        self->refuse(http::status::request_header_fields_too_large, "the request's header is too long");
      } else if (error != http::error::end_of_stream && error != boost::beast::error::timeout) {
        self->refuse(http::status::bad_request, "expected a request of HTTP/1");
      }
    });
  }

 private:
  void answer() {
    const auto& request = parser_.get();
    const auto host = request[http::field::host];
    response_.version(request.version());
    // Prevent DNS rebinding, by which a web site has its visitor's browser read a page on 127.0.0.1.
    if (!any_host_ && !host.empty() && !is_loopback_host({host.data(), host.size()})) {
      refuse(http::status::forbidden, "ask for localhost or 127.0.0.1, or set security.insecure = true");
    } else if (request.method() != http::verb::get && request.method() != http::verb::head) {
      response_.set(http::field::allow, "GET, HEAD");
      refuse(http::status::method_not_allowed, "only GET");
    } else if (auto found = answer_(path_of(request.target()))) {
      respond(found->type, std::move(found->body));
    } else {
      refuse(http::status::not_found, "not found; there are /, /status.json and /metrics");
    }
  }

  void refuse(http::status status, const std::string& reason) {
    response_.result(status);
    respond("text/plain", reason + '\n');
  }

  void respond(const std::string& type, std::string body) {
    response_.keep_alive(false);
    response_.set(http::field::cache_control, "no-store");
    response_.set(http::field::content_type, type + "; charset=utf-8");
    // Forbid scripts, whatever text a client has managed to get into the page.
    response_.set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'");
    response_.set("X-Content-Type-Options", "nosniff");
    response_.body() = std::move(body);
    response_.prepare_payload();
    if (parser_.get().method() == http::verb::head) response_.body().clear();
    http::async_write(stream_, response_, [self = shared_from_this()](auto, std::size_t) {
      boost::system::error_code ignored;
      self->stream_.socket().shutdown(Tcp::socket::shutdown_send, ignored);
      self->drain();
    });
  }

  // Reads the rest of the request, since closing with unread bytes may cost the client its response.
  void drain() {
    buffer_.clear();
    stream_.async_read_some(buffer_.prepare(kMostHeaderBytes),
                            [self = shared_from_this()](auto error, std::size_t) {
                              if (!error) self->drain();
                            });
  }

  static std::string_view path_of(boost::beast::string_view target) {
    return std::string_view(target.data(), std::min(target.find('?'), target.size()));
  }

  boost::beast::tcp_stream stream_;
  boost::beast::flat_buffer buffer_;
  http::request_parser<http::empty_body> parser_;
  http::response<http::string_body> response_;
  const StatusServer::PathHandler& answer_;
  bool any_host_;
  int& sessions_;
};

Tcp::endpoint endpoint_of(const std::string& address, bool insecure) {
  const auto refuse = [&](const std::string& why) {
    throw ConfigError("server.status_listen = " + address + ": " + why);
  };
  const auto [host, port, has_brackets] = split_host_and_port(address).value_or(HostAndPort{});
  boost::system::error_code error;
  const auto ip = asio::ip::make_address(host == "localhost" ? "127.0.0.1" : host, error);
  if (error || port == "*") refuse("expected HOST:PORT, such as 127.0.0.1:8080");
  if (!ip.is_loopback() && !insecure)
    refuse(
        "anyone who can connect can read the page; use 127.0.0.1 and a tunnel, or security.insecure = true");
  return {ip, static_cast<std::uint16_t>(std::stoi(port))};
}

}  // namespace

class StatusServer::State {
 public:
  State(const std::string& address, bool insecure, PathHandler answer)
      : answer_(std::move(answer)), any_host_(insecure), acceptor_(context_) {
    const Tcp::endpoint endpoint = endpoint_of(address, insecure);
    boost::system::error_code error;
    acceptor_.open(endpoint.protocol(), error);
    if (!error) acceptor_.set_option(asio::socket_base::reuse_address(true), error);
    if (!error) acceptor_.bind(endpoint, error);
    if (!error) acceptor_.listen(kMostSessions, error);
    if (error) throw ConfigError("server.status_listen = " + address + ": " + error.message());
    accept();
    thread_ = std::thread([this] { context_.run(); });
  }
  ~State() {
    context_.stop();
    thread_.join();
  }
  State(const State&) = delete;
  State& operator=(const State&) = delete;

  std::string url() const {
    const auto endpoint = acceptor_.local_endpoint();
    const std::string host = endpoint.address().to_string();
    return "http://" + (endpoint.address().is_v6() ? '[' + host + ']' : host) + ':' +
           std::to_string(endpoint.port()) + '/';
  }

 private:
  void accept() {
    acceptor_.async_accept([this](boost::system::error_code error, Tcp::socket socket) {
      if (!error && sessions_ < kMostSessions)
        std::make_shared<Session>(std::move(socket), answer_, any_host_, sessions_)->start();
      accept();
    });
  }

  PathHandler answer_;
  bool any_host_;
  int sessions_ = 0;  // open sessions; only the server's thread uses it
  asio::io_context context_{1};
  Tcp::acceptor acceptor_;
  std::thread thread_;
};

StatusServer::StatusServer(const std::string& address, bool insecure, PathHandler answer)
    : state_(std::make_unique<State>(address, insecure, std::move(answer))) {}
StatusServer::~StatusServer() = default;
std::string StatusServer::url() const { return state_->url(); }

}  // namespace gossamer
