#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "comms/handshake.h"
#include "peers/data_parallel/loop_meeting.h"
#include "peers/data_parallel/meeting_thread.h"
#include "peers/elastic/elastic_all_reduce.h"

namespace gossamer {

// ElasticAllReduce over ZeroMQ, with the connection to a LoopMeeting. While nobody answers there, the peer
// tries to host it. One thread at a time.
class PeerSums {
 public:
  using Clock = Transport::Clock;

  struct Input {
    std::span<const float> values;  // they stay until an outcome
    std::optional<float> weight;    // set for a compressed mean
    double loss = 0;
    std::string terms;
  };
  struct Settings {
    std::string terms;
    MeetingThread::Settings meeting;  // its address, limits and patience hold for the peer too
    bool may_host = true;
    std::optional<ZmqClientKeys> client_keys{};
    std::optional<ZmqServerKeys> link_keys{};
  };
  struct Caller {
    std::function<FloatBuffer()> read_state;
    std::function<bool()> keeps_waiting;
  };

  // Both references outlive it. Throws ConfigError.
  PeerSums(const Options& options, const ParameterLayout& layout, Settings settings, Caller caller);

  // Both throw if the peer is refused or sent away, or if nobody answers for client.server_timeout_s.
  // Takes the frames that have come. It keeps the last outcome valid.
  void listen() { listen(Clock::now()); }
  // Waits for milliseconds at most, unless it makes a link.
  ElasticAllReduce::Outcome advance();

  void start(Input input);
  bool is_at_rest() const noexcept { return sums_.is_at_rest(); }
  void leave(const std::string& reason);
  // Whether others train with the meeting point that this peer hosts.
  bool hosts_others() const noexcept { return host_ && host_->is_needed(); }

 private:
  void listen(Clock::time_point deadline);
  void greet();
  void try_to_host();
  void hear(const Frame& frame);
  void tell(membership::Answer answer);

  const Options& options_;
  const Settings settings_;
  const ClientId self_;
  const Caller caller_;
  const Hello hello_;
  membership::Introduction introduction_;
  std::optional<MeetingThread> host_;
  Clock::time_point next_try_{};
  const std::unique_ptr<Transport> transport_;
  Handshake handshake_;
  const std::unique_ptr<Topology> topology_;
  const std::unique_ptr<LinkSource> links_;
  RepeatableMean mean_;
  ElasticAllReduce sums_;
  std::string step_terms_;
  std::int64_t seniority_ = 0;
};

}  // namespace gossamer
