#include "comms/zmq_route.h"

#include <netdb.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

namespace gossamer {
namespace {

std::deque<ZmqAddress> addresses_of(const std::string& name, const std::string& port) {
  addrinfo hints{}, *first = nullptr;
  hints.ai_socktype = SOCK_STREAM;
  if (getaddrinfo(name.c_str(), nullptr, &hints, &first) != 0) return {};
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> held(first, freeaddrinfo);
  std::deque<ZmqAddress> all;
  for (const addrinfo* one = first; one != nullptr; one = one->ai_next) {
    std::array<char, NI_MAXHOST> host{};
    if (getnameinfo(one->ai_addr, one->ai_addrlen, host.data(), host.size(), nullptr, 0, NI_NUMERICHOST) == 0)
      all.push_back(parse_zmq_address(name, WebAddress{"tcp", host.data(), port, "/"}.text()));
  }
  return all;
}

}  // namespace

ZmqRoute::ZmqRoute(const ZmqClientSettings& settings) {
  if (settings.tls && is_web_address(settings.connect))
    relay_ = make_client_relay(parse_web_address("server.connect", settings.connect), *settings.tls);
  address_ = parse_zmq_address("server.connect", relay_ ? relay_->endpoint() : settings.connect);
  server_ = relay_ ? settings.connect : address_.text;
  if (!address_.text.starts_with("tcp://") || address_.text.ends_with('*')) return;
  // Only names are resolved here; libzmq reads all other hosts.
  const std::string host = address_.text.substr(6, address_.text.rfind(':') - 6);
  if (host.find_first_of("[;*/ ") == std::string::npos &&
      std::ranges::any_of(host, [](unsigned char c) { return std::isalpha(c) != 0; }))
    name_ = host;
}

std::optional<ZmqAddress> ZmqRoute::next() {
  if (untried_.empty())
    untried_ =
        has_name() ? addresses_of(name_, server_.substr(server_.rfind(':') + 1)) : std::deque{address_};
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
