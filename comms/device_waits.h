#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "comms/parcel.h"

namespace gossamer {

// The times of simulated devices, in the seconds of the run's clock.
struct DeviceTimes {
  struct Request {
    ClientId client = 0;
    Round round = 0;
    WorkTerms terms{};
    std::size_t bytes = 0;
    Seconds sent = 0;
    std::int64_t examples = 0;  // the client's examples; 0: not known
  };
  struct Turn {
    Seconds has_model = 0;
    Seconds training = 0, step = 0;     // the durations of the training and of one step
    std::optional<Seconds> gives_up{};  // when the device drops out, if it does
  };

  std::function<Turn(const Request&)> turn;
  std::function<Seconds(std::size_t bytes, ClientId, Round)> upload;
  std::function<std::int64_t(ClientId)> examples;
  bool answers_first = false;       // a client answers, and trains afterwards (sync.pull = on_request)
  bool finishes_late_work = false;  // a late client finishes before its next work (sync.late = finish)
};

// Delays the messages of a process's clients until their simulated devices' messages would reach the server.
// Clients train at once, so the waits of several overlap, and nothing blocks. No I/O, no clock. Not
// thread-safe.
class DeviceWaits {
 public:
  using Time = std::chrono::steady_clock::time_point;
  struct Message {
    enum class Kind : std::uint8_t { answer, gives_up, asks_for_model };
    Kind kind = Kind::answer;
    ClientId client = 0;
    Round round = 0;
    Parcel answer{};
  };

  explicit DeviceWaits(DeviceTimes times) : times_(std::move(times)) {}

  // Sets the run's clock to `seconds` at the time `at`. By default it starts at the first request.
  void set_run_time(Seconds seconds, Time at);

  // Starts timing a request. Returns false if the device drops out; the client must then ignore it.
  bool begin(const Parcel& request, Time arrived);
  // Queue the outcome of the last begin(): an answer, or a skipped round.
  void hold(Parcel answer);
  void hold_skip();
  void hold_request(ClientId client);
  // Forgets the messages of this round. Returns whether an update was among them.
  bool call_off(ClientId client, Round round);
  bool holds(ClientId client, Round round) const;

  // Returns the time of the next message, or `latest` if that is earlier.
  Time next_due(Time latest) const;
  // Returns the next message if it is due. An answer's notes get the device's times and an EmulationNote.
  std::optional<Message> take_due_message(Time now);

 private:
  struct HeldMessage {
    Message message;
    DeviceTimes::Request request;
    DeviceTimes::Turn turn;
  };

  void queue_message(Message::Kind kind, Seconds due, Parcel answer = {});
  Time to_time_point(Seconds seconds) const;

  DeviceTimes times_;
  std::optional<Time> origin_;
  DeviceTimes::Request request_;
  DeviceTimes::Turn turn_;
  std::map<ClientId, Seconds> trained_;   // the end of each client's last training
  std::map<ClientId, Seconds> requests_;  // when each client's next request for a model arrives
  std::multimap<Time, HeldMessage> held_;
};

}  // namespace gossamer
