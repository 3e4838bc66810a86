#pragma once

#include <atomic>
#include <memory>
#include <thread>

#include "comms/zmq_transport.h"
#include "core/options.h"

namespace gossamer {

// A LoopMeeting on a thread of its own.
class MeetingThread {
 public:
  struct Settings {
    Options plain;  // as LoopMeeting's
    std::chrono::duration<double> patience;
    ZmqServerSettings server;
  };

  // Throws TransportError if the address cannot be bound.
  explicit MeetingThread(const Settings& settings);

  // Whether a peer is there that has begun to train. Any thread.
  bool is_needed() const noexcept { return is_needed_; }
  // After a fault of this process, which it has logged. The address is free again.
  bool has_failed() const noexcept { return has_failed_; }

 private:
  void serve(const std::stop_token& stop, const Settings& settings);

  std::unique_ptr<Transport> transport_;
  std::atomic<bool> is_needed_ = false, has_failed_ = false;
  std::jthread thread_;
};

}  // namespace gossamer
