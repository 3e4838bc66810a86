#pragma once

#include <chrono>
#include <cstdint>
#include <unordered_map>

namespace gossamer {

// Ends connections over which nothing has come in for too long. A connection is alive as long as bytes come
// in: the kernel's count says so in the middle of a message too, which libzmq's own
// heartbeats do not (they wait for a whole message). Also ends connections with a message that has no end:
// libzmq limits the length of a part and the number of whole messages, but keeps any number of parts. One
// thread.
class TcpWatch {
 public:
  using Clock = std::chrono::steady_clock;

  // `per_message`: a connection without a whole message for so long beyond `patience` is ended too; 0: no
  // limit.
  explicit TcpWatch(std::chrono::milliseconds patience, std::chrono::milliseconds per_message = {})
      : patience_(patience), per_message_(per_message) {}

  void add(int fd);
  void remove(int fd) { connections_.erase(fd); }
  // A message came in. Sockets that are not TCP are judged by this alone.
  void heard(int fd);
  // Ends a connection now.
  void end(int fd);
  // Returns whether look() has ended it.
  bool has_timed_out(int fd) const;
  // Bytes that the process has read from it; 0 if it is not TCP, or gone.
  std::uint64_t bytes_read(int fd) const;
  // For a protocol that bounds what a peer may send by other means.
  void allow_any_length() noexcept { checks_length_ = false; }
  // Where this process does not read, silence says nothing about the others.
  void look(bool reading);
  // How often look() is to be called.
  std::chrono::milliseconds interval() const;
  // When something last came in, as of the last look().
  Clock::time_point last_heard() const noexcept { return last_heard_; }

 private:
  struct Connection {
    std::uint64_t socket = 0;  // a descriptor may be another socket's by now
    std::uint64_t bytes = 0;
    Clock::time_point heard, last_message;
    bool has_message = false;   // since the last look
    std::uint64_t settled = 0;  // bytes that libzmq had read at the first look after its last message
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
