#include "comms/zmq/zmq_route.h"

#include <net/if.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <system_error>
#include <utility>

#include "core/files.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

using AddressList = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

// Returns the host of a tcp:// address; empty for any other address.
std::string tcp_host_of(const std::string& address) {
  return address.starts_with("tcp://") ? address.substr(6, address.rfind(':') - 6) : "";
}

std::string tcp_port_of(const std::string& address) { return address.substr(address.rfind(':') + 1); }

// Returns whether the host is a name, which is resolved here; libzmq parses all other hosts.
bool is_host_name(const std::string& host) {
  return host.find_first_of("[;*/ ") == std::string::npos &&
         std::ranges::any_of(host, [](unsigned char c) { return std::isalpha(c) != 0; });
}

AddressList resolve_host(std::string host, const std::string& port, int flags) {
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  addrinfo hints{}, *first = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  return {getaddrinfo(host.c_str(), port.c_str(), &hints, &first) == 0 ? first : nullptr, freeaddrinfo};
}

bool wait_for_socket_events(const Descriptor& socket, decltype(pollfd::events) events) {
  constexpr int kPatienceMs = 500;
  pollfd item{socket.get(), events, 0};
  return ::poll(&item, 1, kPatienceMs) == 1;
}

// Connects with a short timeout. Returns 0, or an errno.
int connect_with_timeout(const Descriptor& socket, const addrinfo& to) {
  if (socket.get() < 0 || (::connect(socket.get(), to.ai_addr, to.ai_addrlen) != 0 && errno != EINPROGRESS))
    return errno;
  int error = ETIMEDOUT;
  socklen_t length = sizeof error;
  if (wait_for_socket_events(socket, POLLOUT))
    getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &length);
  return error;
}

// Returns a server's first bytes. A ZeroMQ server speaks first; a web server only after a request.
std::string read_first_bytes(const Descriptor& socket) {
  constexpr std::string_view kRequest = "HEAD / HTTP/1.0\r\n\r\n";
  if (!wait_for_socket_events(socket, POLLIN))
    ::send(socket.get(), kRequest.data(), kRequest.size(), MSG_NOSIGNAL);
  std::array<char, 16> bytes{};
  const auto count =
      wait_for_socket_events(socket, POLLIN) ? ::recv(socket.get(), bytes.data(), bytes.size(), 0) : 0;
  return {bytes.data(), count > 0 ? static_cast<std::size_t>(count) : 0};
}

std::deque<ZmqAddress> resolve_addresses(const std::string& name, const std::string& port) {
  if (name == "localhost")
    return {{"tcp://127.0.0.1:" + port, true, false}, {"tcp://[::1]:" + port, true, true}};
  const AddressList found = resolve_host(name, "0", 0);
  std::deque<ZmqAddress> all;
  for (const addrinfo* one = found.get(); one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> host{};
    if (getnameinfo(one->ai_addr, one->ai_addrlen, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST) == 0)
      all.push_back(parse_zmq_address(name, WebAddress{"tcp", host.data(), port, "/"}.text()));
  }
  return all;
}

}  // namespace

ZmqAddress bindable_address(const ZmqAddress& address) {
  const std::string host = tcp_host_of(address.text);
  if (!is_host_name(host) || if_nametoindex(host.c_str()) != 0) return address;
  for (const ZmqAddress& one : resolve_addresses(host, tcp_port_of(address.text))) {
    const AddressList own = resolve_host(tcp_host_of(one.text), "0", AI_NUMERICHOST);
    if (!own) continue;
    const Descriptor socket(::socket(own->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (socket.get() >= 0 && ::bind(socket.get(), own->ai_addr, own->ai_addrlen) == 0) return one;
  }
  return address;
}

std::optional<LinkFailure> probe_for_link_failure(const ZmqAddress& address) {
  const AddressList to = resolve_host(tcp_host_of(address.text), tcp_port_of(address.text), AI_NUMERICHOST);
  if (!to) return std::nullopt;
  const auto failure = [&](LinkStep step, const std::string& cause) {
    return LinkFailure{step, address.text.substr(6) + ": " + cause};
  };
  const Descriptor socket(::socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (const int error = connect_with_timeout(socket, *to); error != 0)
    return failure(LinkStep::connection,
                   in_lower_case(std::generic_category().message(error)) +
                       (error == ECONNREFUSED ? "; check the port, and that the server runs"
                                              : "; check the address and the firewall"));
  const std::string answer = read_first_bytes(socket);
  if (answer.starts_with('\xff')) return std::nullopt;
  if (answer.empty())
    return failure(
        LinkStep::connection,
        "the port is open, but nothing answers; check the server behind it, or use wss:// for TLS");
  return failure(LinkStep::server, answer.starts_with("HTTP/")
                                       ? "an HTTP server answers; check the port, or use ws:// or wss://"
                                       : "another program answers; check the port");
}

ZmqRoute::ZmqRoute(const ZmqClientSettings& settings) {
  if (settings.tls && is_web_address(settings.connect))
    relay_ = make_client_relay(parse_web_address("server.connect", settings.connect), *settings.tls);
  address_ = parse_zmq_address("server.connect", relay_ ? relay_->endpoint() : settings.connect);
  server_ = relay_ ? settings.connect : address_.text;
  if (const std::string host = tcp_host_of(settings.connect); is_host_name(host) && !server_.ends_with('*'))
    name_ = host;
}

std::optional<ZmqAddress> ZmqRoute::next_address() {
  if (untried_.empty())
    untried_ = has_host_name() ? resolve_addresses(name_, tcp_port_of(server_)) : std::deque{address_};
  is_unknown_ = untried_.empty();
  if (is_unknown_) return std::nullopt;
  ZmqAddress address = std::move(untried_.front());
  untried_.pop_front();
  return address;
}

std::optional<LinkFailure> ZmqRoute::take_failure() {
  if (std::exchange(is_unknown_, false))
    return LinkFailure{LinkStep::name, "the name " + name_ + " is unknown"};
  return relay_ ? relay_->take_failure() : std::nullopt;
}

}  // namespace gossamer
