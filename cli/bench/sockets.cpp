#include "cli/bench/sockets.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <string>

#include "core/buffers.h"
#include "core/error.h"
#include "core/files.h"
#include "core/simd.h"

namespace gossamer {
namespace {

int check_syscall(int result, const char* call) {
  if (result < 0) throw RunError(std::string("bench: ") + call + ": " + std::strerror(errno));
  return result;
}

GOSSAMER_MULTIVERSION
void accumulate_floats(float* __restrict sum, const float* __restrict values, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) sum[i] += values[i];
}

std::shared_ptr<Descriptor> connect_ranks(Rank self, const std::function<int(int port)>& share) {
  const auto end = std::make_shared<Descriptor>(check_syscall(socket(AF_INET, SOCK_STREAM, 0), "socket"));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t length = sizeof address;
  auto* const raw = reinterpret_cast<sockaddr*>(&address);
  std::shared_ptr<Descriptor> connection = end;
  if (self == 0) {
    check_syscall(bind(end->get(), raw, length), "bind");
    check_syscall(listen(end->get(), 1), "listen");
    check_syscall(getsockname(end->get(), raw, &length), "getsockname");
    share(ntohs(address.sin_port));
    connection = std::make_shared<Descriptor>(check_syscall(accept(end->get(), nullptr, nullptr), "accept"));
  } else {
    address.sin_port = htons(static_cast<std::uint16_t>(share(0)));
    check_syscall(connect(end->get(), raw, length), "connect");
  }
  const int on = 1;
  check_syscall(setsockopt(connection->get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), "setsockopt");
  check_syscall(fcntl(connection->get(), F_SETFL, O_NONBLOCK), "fcntl");
  return connection;
}

// Sends `out` and receives `in` at the same time. Calls arrived(n) once n bytes of `in` have come.
template <class Arrived>
void send_and_receive(int socket, std::span<const float> out, std::span<float> in, const Arrived& arrived) {
  const std::span<const std::byte> sending = std::as_bytes(out);
  const std::span<std::byte> receiving = std::as_writable_bytes(in);
  std::size_t sent = 0, received = 0;
  while (sent < sending.size() || received < receiving.size()) {
    bool waits = true;
    if (sent < sending.size()) {
      const ssize_t count = send(socket, sending.data() + sent, sending.size() - sent, MSG_NOSIGNAL);
      if (count < 0 && errno != EAGAIN) check_syscall(-1, "send");
      if (count > 0) {
        sent += static_cast<std::size_t>(count);
        waits = false;
      }
    }
    if (received < receiving.size()) {
      const ssize_t count = recv(socket, receiving.data() + received, receiving.size() - received, 0);
      if (count == 0) throw RunError("bench: the other rank has gone");
      if (count < 0 && errno != EAGAIN) check_syscall(-1, "recv");
      if (count > 0) {
        received += static_cast<std::size_t>(count);
        arrived(received);
        waits = false;
      }
    }
    if (!waits) continue;
    pollfd either{socket, static_cast<short>(POLLIN | (sent < sending.size() ? POLLOUT : 0)), 0};
    check_syscall(poll(&either, 1, -1), "poll");
  }
}

}  // namespace

SumInPlace make_socket_all_reduce(Rank self, const std::function<int(int port)>& share) {
  const auto connection = connect_ranks(self, share);
  const auto room = std::make_shared<FloatBuffer>();
  return [self, connection, room](std::span<float> values) {
    const std::span<float> lower = values.first(values.size() / 2), upper = values.subspan(values.size() / 2);
    const std::span<float> own = self == 0 ? lower : upper, other = self == 0 ? upper : lower;
    room->resize(own.size());
    std::size_t added = 0;
    send_and_receive(connection->get(), other, *room, [&](std::size_t bytes) {
      const std::size_t here = bytes / sizeof(float);
      accumulate_floats(own.data() + added, room->data() + added, here - added);
      added = here;
    });
    send_and_receive(connection->get(), own, other, [](std::size_t) {});
  };
}

}  // namespace gossamer
