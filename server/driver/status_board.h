#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/metrics/followed_metric.h"
#include "core/metrics/metrics.h"

namespace gossamer {

// The live status of a running server: written by the thread that drives the run, read by any other.
class StatusBoard {
 public:
  // A client's resources as it states them; 0: not stated.
  struct Capabilities {
    double examples = 0, processors = 0;
    std::uint64_t memory_bytes = 0;
  };
  struct Answer {
    Round round;
    std::uint64_t bytes;
    std::int64_t samples;  // 0: no training, or a private run
  };
  // A connected client's state. `slow`: its last work was cancelled, or took at least twice the median time.
  enum class State : std::uint8_t { fine, slow, dropped, away };
  struct Client {
    bool is_here = false;
    std::int64_t updates = 0;  // the number of updates received
    std::int64_t refused = 0;
    Round last_round = 0;  // the last round that the client answered
    std::uint64_t bytes_up = 0;
    std::string last_word;  // why the client left, or why an update was refused
    Capabilities capabilities;
    Seconds asked_at = 0;
    double samples_per_s = 0;  // speed in the last round, with transfers; 0: not known
    State state = State::fine;
    std::int64_t dropouts = 0, late = 0;  // rounds that the client gave up; rounds that were cancelled
    Seconds last_work_s = 0;
  };
  struct Status {
    std::int64_t population = 0;
    Round rounds = 0;  // run.rounds
    std::optional<RoundMetrics> last;
    std::uint64_t bytes_up = 0, bytes_down = 0;
    std::int64_t dropped_frames = 0;
    std::vector<std::pair<Round, double>> accuracy;  // a sample of the evaluations, with the first and last
    std::map<ClientId, Client> clients;              // all clients that have ever connected
    Measures measures{};                             // the last evaluation's metrics
    std::vector<std::pair<Round, double>> test_loss{}, train_loss{};  // sampled like `accuracy`
    TimeSpent seconds{};                                              // summed over all rounds
    std::optional<double> epsilon{};                                  // including the open round
    std::string straggler{};                                          // "client 7"; mostly empty
    FollowedMetric metric{};
    std::vector<std::pair<Round, double>> followed{};  // the values of `metric`, sampled like `accuracy`
  };

  StatusBoard(std::int64_t population, Round rounds) {
    status_.population = population;
    status_.rounds = rounds;
  }

  // Call both before the first round. `absence` returns how long an emulated device is away at a given time.
  void follow(FollowedMetric metric) { status_.metric = std::move(metric); }
  void expect_absence(std::function<Seconds(ClientId, Seconds)> absence) { absence_ = std::move(absence); }

  void registered(ClientId client, Capabilities capabilities);
  void joined(ClientId client);
  void left(ClientId client, const std::string& reason);
  void asked(ClientId client, Seconds now);
  void answered(ClientId client, Answer answer, Seconds now);
  void dropped(ClientId client);
  void called_off(ClientId client, Seconds now);
  void name_straggler(std::string name);
  void dropped_frame();
  void refused(ClientId client, const std::string& reason);
  void recorded(const RoundMetrics& metrics);
  void spent(double epsilon);
  Status status() const;

 private:
  mutable std::mutex mutex_;
  Status status_;
  std::function<Seconds(ClientId, Seconds)> absence_;
  std::optional<std::chrono::steady_clock::time_point> origin_;  // when the run's clock was 0
};

}  // namespace gossamer
