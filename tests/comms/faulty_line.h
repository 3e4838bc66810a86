#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdint>
#include <list>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "core/files.h"

namespace gossamer {

// Bits to change in one part of ZMTP. The greeting counts as a part.
struct Flip {
  bool up = true;
  std::size_t longer_than = 0;  // only such parts count
  int part = 0;                 // so many pass before it
  std::size_t byte = 0;         // from the part's flags on; beyond its end: nothing changes
  unsigned mask = 1;
  bool always = false;  // in every further part that counts, too
};

// A line between clients and a server on loopback that changes bits, or breaks.
class FaultyLine {
 public:
  explicit FaultyLine(const std::string& server)
      : server_(loopback(std::stoi(server.substr(server.rfind(':') + 1)))),
        door_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    sockaddr_in address = loopback(0);
    socklen_t length = sizeof address;
    if (bind(door_.get(), reinterpret_cast<sockaddr*>(&address), length) != 0 ||
        listen(door_.get(), 16) != 0 ||
        getsockname(door_.get(), reinterpret_cast<sockaddr*>(&address), &length) != 0)
      throw std::runtime_error("faulty line: no port");
    endpoint_ = "tcp://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
    thread_ = std::jthread([this](const std::stop_token& stop) { carry(stop); });
  }

  const std::string& endpoint() const noexcept { return endpoint_; }
  void flip(const Flip& flip) {
    const std::lock_guard lock(mutex_);
    flip_ = flip;
  }
  bool has_flipped() {
    const std::lock_guard lock(mutex_);
    return !flip_;
  }
  // Ends the connection that carries this many more bytes.
  void break_after(std::int64_t bytes) { bytes_left_ = bytes; }
  // Ends all connections, also later ones.
  void go_down() { is_down_ = true; }
  int connections() const noexcept { return connections_; }

 private:
  struct Way {
    std::string read, ready;
    bool has_greeted = false;
    std::size_t greeting_passed = 0;
    std::optional<Flip> in_greeting;
  };
  struct Connection {
    std::array<Descriptor, 2> ends;  // the client's, the server's
    std::array<Way, 2> ways;
  };
  static constexpr std::size_t kGreetingBytes = 64;

  static sockaddr_in loopback(int port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }

  // The length of the part at the front, once all of it is here.
  static std::optional<std::size_t> whole_part(const std::string& bytes) {
    const std::size_t head = !bytes.empty() && (bytes[0] & 2) != 0 ? 9 : 2;
    if (bytes.size() < head) return std::nullopt;
    std::size_t body = 0;
    for (std::size_t i = 1; i < head; ++i) body = body << 8U | static_cast<unsigned char>(bytes[i]);
    if (bytes.size() - head < body) return std::nullopt;
    return head + body;
  }

  std::optional<Flip> flip_for(bool up, std::size_t length) {
    const std::lock_guard lock(mutex_);
    if (!flip_ || flip_->up != up || length <= flip_->longer_than || flip_->part-- > 0) return std::nullopt;
    return flip_->always ? flip_ : std::exchange(flip_, std::nullopt);
  }

  static void change(char& byte, const Flip& flip) {
    byte = static_cast<char>(static_cast<unsigned char>(byte) ^ flip.mask);
  }

  void take(Way& way, bool up) {
    // Each side waits for a piece of the other's greeting before it sends the rest of its own.
    if (!std::exchange(way.has_greeted, true)) way.in_greeting = flip_for(up, kGreetingBytes);
    for (; way.greeting_passed < kGreetingBytes && !way.read.empty(); ++way.greeting_passed) {
      if (way.in_greeting && way.in_greeting->byte == way.greeting_passed)
        change(way.read[0], *way.in_greeting);
      way.ready += way.read[0];
      way.read.erase(0, 1);
    }
    while (const auto length = whole_part(way.read)) {
      if (const auto flip = flip_for(up, *length); flip && flip->byte < *length)
        change(way.read[flip->byte], *flip);
      way.ready.append(way.read, 0, *length);
      way.read.erase(0, *length);
    }
  }

  // Returns whether the connection still stands.
  bool pass(Connection& connection) {
    for (std::size_t from = 0; from < 2; ++from) {
      Way& way = connection.ways[from];
      const ssize_t got = recv(connection.ends[from].get(), buffer_.data(), buffer_.size(), MSG_DONTWAIT);
      if (got == 0 || (got < 0 && errno != EAGAIN)) return false;
      if (got > 0) {
        if (bytes_left_ > 0 && (bytes_left_ -= got) <= 0) return false;
        way.read.append(buffer_.data(), static_cast<std::size_t>(got));
        take(way, from == 0);
      }
      const ssize_t sent = send(connection.ends[1 - from].get(), way.ready.data(), way.ready.size(),
                                MSG_DONTWAIT | MSG_NOSIGNAL);
      if (sent > 0) way.ready.erase(0, static_cast<std::size_t>(sent));
    }
    return !is_down_;
  }

  void carry(const std::stop_token& stop) {
    std::list<Connection> open;
    while (!stop.stop_requested()) {
      std::vector<pollfd> watched{{door_.get(), POLLIN, 0}};
      for (const Connection& connection : open) {
        for (const Descriptor& end : connection.ends) watched.push_back({end.get(), POLLIN, 0});
      }
      poll(watched.data(), watched.size(), 2);
      if (watched[0].revents != 0) {
        Connection& added = open.emplace_back();
        added.ends = {Descriptor(accept4(door_.get(), nullptr, nullptr, SOCK_CLOEXEC)),
                      Descriptor(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0))};
        const int yes = 1;
        for (const Descriptor& end : added.ends)
          setsockopt(end.get(), IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
        ++connections_;
        if (is_down_ ||
            connect(added.ends[1].get(), reinterpret_cast<const sockaddr*>(&server_), sizeof server_) != 0)
          open.pop_back();
      }
      open.remove_if([this](Connection& connection) { return !pass(connection); });
    }
  }

  const sockaddr_in server_;
  const Descriptor door_;
  std::string endpoint_;
  std::string buffer_ = std::string(std::size_t{1} << 16U, '\0');
  std::mutex mutex_;
  std::optional<Flip> flip_;
  std::atomic<std::int64_t> bytes_left_{0};
  std::atomic<bool> is_down_{false};
  std::atomic<int> connections_{0};
  std::jthread thread_;
};

}  // namespace gossamer
