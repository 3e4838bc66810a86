#pragma once

#include <atomic>
#include <memory>
#include <thread>

#include "comms/zmq/zmq_transport.h"
#include "core/options.h"

namespace gossamer {

// A LoopMeeting on a thread of its own.
class MeetingThread {
 public:
  struct Settings {
    Options plain;  // default options, for LoopMeeting
    std::chrono::duration<double> patience;
    ZmqServerSettings server;
  };

  // Throws TransportError if the address cannot be bound.
  explicit MeetingThread(const Settings& settings);

  // Returns whether any connected peer has begun to train. Thread-safe.
  bool is_needed() const noexcept { return is_needed_; }
  // Returns whether the thread has ended with an error, which it has logged. The address is then free.
  bool has_failed() const noexcept { return has_failed_; }

 private:
  void serve(const std::stop_token& stop, const Settings& settings);

  std::unique_ptr<Transport> transport_;
  std::atomic<bool> is_needed_ = false, has_failed_ = false;
  std::jthread thread_;
};

}  // namespace gossamer
