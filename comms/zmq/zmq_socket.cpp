#include "comms/zmq/zmq_socket.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <memory>
#include <mutex>
#include <vector>

#include "comms/security/curve_keys.h"
#include "comms/web/address.h"
#include "core/error.h"

namespace gossamer {
namespace {

// The descriptors of this process's listening sockets.
struct Listeners {
  std::mutex mutex;
  std::vector<int> descriptors;
};

Listeners& listeners();

void close_listeners_in_fork() {
  for (const int descriptor : listeners().descriptors) ::close(descriptor);
  listeners().descriptors.clear();
  listeners().mutex.unlock();
}

// Never destroyed, since the host may exit or fork while a run listens.
Listeners& listeners() {
  static Listeners* const all = [] {
    pthread_atfork([] { listeners().mutex.lock(); }, [] { listeners().mutex.unlock(); },
                   close_listeners_in_fork);
    return std::make_unique<Listeners>().release();
  }();
  return *all;
}

}  // namespace

ZmqAddress parse_zmq_address(const std::string& key, const std::string& text) {
  const auto refuse = [&]() -> ZmqAddress {
    const bool has_password = text.find('@') != text.npos;
    throw ConfigError(key + (has_password ? "" : " = " + text) + ": " + std::string(kZmqAddresses) +
                      (text.starts_with("http") ? ", or wss:// in place of https://" : ""));
  };
  if (text.starts_with("ipc://")) return text.size() > 6 ? ZmqAddress{text, true, false} : refuse();
  auto parts = text.starts_with("tcp://") ? split_host_and_port(text.substr(6)) : std::nullopt;
  if (!parts) return refuse();
  auto& [host, port, has_brackets] = *parts;
  if (has_brackets) host = '[' + host + ']';
  // libzmq binds to addresses and interfaces, not to names.
  if (host == "localhost") host = "127.0.0.1";
  in_addr ipv4{};
  const bool is_ipv4 = inet_pton(AF_INET, host.c_str(), &ipv4) == 1;
  const bool loopback = host == "[::1]" || host == "lo" || (is_ipv4 && host.starts_with("127."));
  return {"tcp://" + host + ":" + port, loopback, host.starts_with('[')};
}

void use_keys(zmq::socket_t& socket, const ZmqServerKeys& keys) {
  socket.set(zmq::sockopt::curve_server, true);
  socket.set(zmq::sockopt::curve_secretkey, keys.secret_key);
}

void use_keys(zmq::socket_t& socket, const ZmqClientKeys& keys) {
  socket.set(zmq::sockopt::curve_serverkey, keys.server_key);
  socket.set(zmq::sockopt::curve_publickey, curve_pair_of(keys.secret_key).public_key);
  socket.set(zmq::sockopt::curve_secretkey, keys.secret_key);
}

std::int64_t message_limit(std::uint64_t bytes, bool has_keys) {
  constexpr std::int64_t kSmallest = 4096;       // ZMTP's own commands count too, and are shorter
  constexpr std::int64_t kEncryptionBytes = 33;  // CURVE: name, nonce, authenticator and flags
  return std::max(kSmallest, static_cast<std::int64_t>(bytes) + (has_keys ? kEncryptionBytes : 0));
}

void receive_zmq_part(zmq::socket_t& socket, zmq::message_t& part) {
  if (!socket.recv(part, zmq::recv_flags::dontwait)) throw TransportError("ZeroMQ: half a message");
}

ZmqMonitor::ZmqMonitor(zmq::context_t& context, zmq::socket_t& watched, int kinds)
    : ZmqMonitor(context, watched, kinds, 0) {}

ZmqMonitor::ZmqMonitor(zmq::context_t& context, zmq::socket_t& watched, int kinds, std::uint64_t number)
    : watched_(watched), socket_(context, zmq::socket_type::pair) {
  const std::string address = "inproc://monitor-" + std::to_string(number);
  socket_.set(zmq::sockopt::rcvhwm,
              0);  // an event must never wait for us: libzmq's I/O thread would wait too
  socket_.set(zmq::sockopt::linger, 0);
  if (zmq_socket_monitor(watched.handle(), address.c_str(), kinds | ZMQ_EVENT_LISTENING) != 0)
    throw zmq::error_t();
  socket_.connect(address);
}

ZmqMonitor::~ZmqMonitor() {
  zmq_socket_monitor(watched_.handle(), nullptr, 0);
  if (listeners_.empty()) return;
  const std::lock_guard lock(listeners().mutex);
  for (const int listener : listeners_) std::erase(listeners().descriptors, listener);
}

void ZmqMonitor::close_in_forks(int listener) {
  const std::lock_guard lock(listeners().mutex);
  listeners_.push_back(listener);
  listeners().descriptors.push_back(listener);
}

void ZmqMonitor::bind(const std::string& address) {
  const std::lock_guard lock(listeners().mutex);
  watched_.bind(address);
  // libzmq sends this event from within bind(), before it accepts a connection.
  if (const std::optional<ZmqEvent> event = next(); event && event->kind == ZMQ_EVENT_LISTENING) {
    listeners_.push_back(event->fd);
    listeners().descriptors.push_back(event->fd);
  }
}

std::optional<ZmqEvent> ZmqMonitor::next() {
  zmq::message_t what;
  if (!socket_.recv(what, zmq::recv_flags::dontwait)) return std::nullopt;
  zmq::message_t where;
  receive_zmq_part(socket_, where);
  std::uint16_t kind = 0;
  std::uint32_t value = 0;
  if (what.size() != sizeof(kind) + sizeof(value))
    throw TransportError("ZeroMQ: monitor event of another size");
  std::memcpy(&kind, what.data(), sizeof(kind));
  std::memcpy(&value, what.data<char>() + sizeof(kind), sizeof(value));
  return ZmqEvent{kind, static_cast<int>(value)};
}

}  // namespace gossamer
