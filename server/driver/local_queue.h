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

// Clients that live in the coordinator's own process. Their frames pass through the codec like remote ones.
struct LocalClients {
  std::vector<ClientId> clients;
  std::function<Result<Parcel>(const Parcel&)> answer;  // trains on a model; empty without local clients
  // Continues training after the answer to this model, with sync.pull = on_request; otherwise empty.
  std::function<void(const FrameHeader&)> go_on;
  // With devices.emulated: the devices' delays, and a function that undoes a cancelled round of training.
  std::shared_ptr<DeviceWaits> waits{};
  std::function<void(ClientId, Round)> take_back{};
};

// The queue of local clients' work. It runs one client at a time, so that frames are read in between.
class LocalQueue {
 public:
  struct Failure {
    ClientId client;
    Round round;
    std::string reason;
  };
  // The result of work(): an update, a request for the next model, a failure, an emulated device's dropout,
  // or nothing yet.
  using Outcome = std::variant<Parcel, Ready, Failure, Dropped, std::monostate>;
  using Clock = std::chrono::steady_clock;

  LocalQueue(LocalClients local, std::size_t shards);

  const std::vector<ClientId>& clients() const noexcept { return local_.clients; }
  bool trains_on() const noexcept { return static_cast<bool>(local_.go_on); }

  // Takes one shard's range of a model, and queues the work once all are here. Ignored without clients.
  void add(std::size_t shard, const Frame& model);
  void call_off(ClientId client, Round round);
  bool has_models() const noexcept { return !models_.empty(); }
  bool has_work() const { return has_models() || !answered_.empty() || is_due(); }
  // Returns when an emulated device's next message is due, or `latest` if that is earlier.
  Clock::time_point next_due(Clock::time_point latest) const;
  void set_run_time(Seconds seconds) const;
  // Does one piece of work, and prefers answers to the training that follows an answer. Requires has_work().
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
  std::deque<FrameHeader> answered_;  // answered requests whose training, go_on(), is still to run
};

}  // namespace gossamer
