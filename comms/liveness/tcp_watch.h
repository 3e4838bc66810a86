#pragma once

#include <chrono>
#include <cstdint>
#include <unordered_map>

namespace gossamer {

// Ends connections that have received nothing for too long. It uses the kernel's byte count, which also
// advances in the middle of a message, whereas libzmq's own heartbeats wait for a whole message. Also ends
// connections with an endless message: libzmq limits the length of a part and the number of whole messages,
// but keeps any number of parts. One thread.
class TcpWatch {
 public:
  using Clock = std::chrono::steady_clock;

  // If `per_message` is not 0, a connection also ends after `patience` + `per_message` without a whole
  // message.
  explicit TcpWatch(std::chrono::milliseconds patience, std::chrono::milliseconds per_message = {})
      : patience_(patience), per_message_(per_message) {}

  void add(int fd);
  void remove(int fd) { connections_.erase(fd); }
  // Notes that a message has arrived. Sockets that are not TCP are judged by this alone.
  void heard(int fd);
  // Ends a connection now.
  void end(int fd);
  // Returns whether look() has ended this connection.
  bool has_timed_out(int fd) const;
  // Returns the bytes that the process has read from the connection; 0 if it is not TCP, or gone.
  std::uint64_t bytes_read(int fd) const;
  // Switches off the check for endless messages, for a protocol that has its own limit.
  void allow_any_length() noexcept { checks_length_ = false; }
  // Ends silent connections. Silence does not count while this process is not `reading`.
  void look(bool reading);
  // Returns how often look() must be called.
  std::chrono::milliseconds interval() const;
  // Returns when anything last arrived, as of the last look().
  Clock::time_point last_heard() const noexcept { return last_heard_; }

 private:
  struct Connection {
    std::uint64_t socket = 0;  // the socket's unique id, since descriptors are reused
    std::uint64_t bytes = 0;
    Clock::time_point heard, last_message;
    bool has_message = false;   // a message has arrived since the last look()
    std::uint64_t settled = 0;  // the bytes read as of the first look() after the last whole message
    bool timed_out = false;
  };

  void check_length(int fd, Connection& connection);
  void time_out(int fd, Connection& connection);

  std::chrono::milliseconds patience_, per_message_;
  std::unordered_map<int, Connection> connections_;
  Clock::time_point last_heard_{};
  bool checks_length_ = true;
};

}  // namespace gossamer
