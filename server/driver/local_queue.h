#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "comms/device_waits.h"
#include "comms/parcel.h"
#include "server/events.h"

namespace gossamer {

// Clients that live in the coordinator's own process. Their frames take the same way through the codec.
struct LocalClients {
  std::vector<ClientId> clients;
  std::function<Result<Parcel>(const Parcel&)> answer;  // trains; empty if there are none
  // sync.pull = on_request: trains on after the answer to this model; otherwise empty.
  std::function<void(const FrameHeader&)> go_on;
  // With devices.emulated: their waits, and what undoes a training whose update was called off.
  std::shared_ptr<DeviceWaits> waits{};
  std::function<void(ClientId, Round)> take_back{};
};

// The work that waits for these clients. It is done one client at a time, so that frames are read in between.
class LocalQueue {
 public:
  struct Failure {
    ClientId client;
    Round round;
    std::string reason;
  };
  // An update, or a client that has trained on and wants the next model. An emulated device may drop out, and
  // its work has no outcome yet.
  using Outcome = std::variant<Parcel, Ready, Failure, Dropped, std::monostate>;
  using Clock = std::chrono::steady_clock;

  LocalQueue(LocalClients local, std::size_t shards);

  const std::vector<ClientId>& clients() const noexcept { return local_.clients; }
  bool trains_on() const noexcept { return static_cast<bool>(local_.go_on); }

  // One shard's range of a model. The work waits once it has all ranges. Ignored if nobody trains here.
  void add(std::size_t shard, const Frame& model);
  void call_off(ClientId client, Round round);
  bool has_models() const noexcept { return !models_.empty(); }
  bool has_work() const { return has_models() || !answered_.empty() || is_due(); }
  // When an emulated device's next message is due, or `latest` if that is earlier.
  Clock::time_point next_due(Clock::time_point latest) const;
  void set_run_time(Seconds seconds) const;
  // Requires has_work(). Answers come before training that nobody waits for.
  Outcome work();

 private:
  struct Request {
    Parcel model;
    Clock::time_point arrived;
  };

  bool is_due() const { return next_due(Clock::time_point::max()) <= Clock::now(); }

  LocalClients local_;
  ParcelAssembly ranges_;
  std::deque<Request> models_;
  std::deque<FrameHeader> answered_;  // sync.pull = on_request
};

}  // namespace gossamer
