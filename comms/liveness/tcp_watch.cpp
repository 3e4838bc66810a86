#include "comms/liveness/tcp_watch.h"

#include <linux/tcp.h>  // glibc's tcp_info ends before the count of bytes
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace gossamer {
namespace {

// The most bytes that libzmq may read without delivering a message, before the connection is ended. This is
// over twice the whole messages that libzmq queues (zmq_frames.cpp).
constexpr std::uint64_t kMostUndelivered = std::uint64_t{4} << 20U;

// Returns the kernel's count of received bytes; 0 if the socket is not TCP, or the kernel does not count.
std::uint64_t bytes_received(int fd) {
  tcp_info info{};
  socklen_t length = sizeof info;
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &length) != 0) return 0;
  constexpr std::size_t kNeeded = offsetof(tcp_info, tcpi_bytes_received) + sizeof info.tcpi_bytes_received;
  return length >= kNeeded ? info.tcpi_bytes_received : 0;
}

// Returns the kernel's id of the socket behind a descriptor, which is never reused.
std::uint64_t kernel_socket_id(int fd) {
  std::uint64_t cookie = 0;
  socklen_t length = sizeof cookie;
  return getsockopt(fd, SOL_SOCKET, SO_COOKIE, &cookie, &length) == 0 ? cookie : 0;
}

}  // namespace

void TcpWatch::add(int fd) {
  const Clock::time_point now = Clock::now();
  connections_[fd] = {kernel_socket_id(fd), bytes_received(fd), now, now};
}

void TcpWatch::heard(int fd) {
  last_heard_ = Clock::now();
  if (const auto found = connections_.find(fd); found != connections_.end()) {
    found->second.heard = found->second.last_message = last_heard_;
    found->second.has_message = true;
  }
}

// To libzmq it looks as if the other side had closed the connection, which it then closes too.
void TcpWatch::end(int fd) {
  const auto found = connections_.find(fd);
  if (found != connections_.end() && kernel_socket_id(fd) == found->second.socket) shutdown(fd, SHUT_RDWR);
}

void TcpWatch::time_out(int fd, Connection& connection) {
  connection.timed_out = true;
  end(fd);
}

bool TcpWatch::has_timed_out(int fd) const {
  const auto found = connections_.find(fd);
  return found != connections_.end() && found->second.timed_out;
}

// Bytes that arrive between the two system calls make the result too low, never too high.
std::uint64_t TcpWatch::bytes_read(int fd) const {
  const auto found = connections_.find(fd);
  if (found == connections_.end() || kernel_socket_id(fd) != found->second.socket) return 0;
  const std::uint64_t received = bytes_received(fd);
  int waiting = 0;
  if (ioctl(fd, FIONREAD, &waiting) != 0) return 0;
  return received - std::min(received, static_cast<std::uint64_t>(waiting));
}

void TcpWatch::look(bool reading) {
  const Clock::time_point now = Clock::now();
  for (auto& [fd, connection] : connections_) {
    const std::uint64_t bytes = bytes_received(fd);
    if (bytes != connection.bytes) {
      connection.bytes = bytes;
      connection.heard = last_heard_ = now;
      if (checks_length_) check_length(fd, connection);
      // End a message that trickles in too slowly. patience_ is added for the silence before it began.
      if (reading && per_message_.count() > 0 && now - connection.last_message > patience_ + per_message_)
        time_out(fd, connection);
    }
    if (!reading) connection.heard = connection.last_message = now;
    if (now - connection.heard > patience_) time_out(fd, connection);
  }
}

void TcpWatch::check_length(int fd, Connection& connection) {
  // Bytes may arrive between the two system calls. In this order, that never counts against the peer.
  int waiting = 0;
  if (ioctl(fd, FIONREAD, &waiting) != 0) return;
  const auto unread = static_cast<std::uint64_t>(waiting);
  if (std::exchange(connection.has_message, false)) {
    connection.settled = std::max(bytes_received(fd), unread) - unread;
  } else if (connection.bytes > connection.settled + unread + kMostUndelivered) {
    time_out(fd, connection);
  }
}

// A trade-off: an endless message takes memory until it is seen, but look() calls the kernel per connection.
std::chrono::milliseconds TcpWatch::interval() const {
  const std::chrono::milliseconds longest(
      checks_length_ ? std::clamp<std::size_t>(connections_.size() / 10, 100, 1000) : 1000);
  return std::clamp<std::chrono::milliseconds>(patience_ / 8, std::chrono::milliseconds(5), longest);
}

}  // namespace gossamer
