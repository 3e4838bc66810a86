#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "comms/joining/handshake.h"
#include "comms/transport.h"
#include "server/tree/edge_aggregator.h"

namespace gossamer {

// An aggregator's connection to its parent, on which it is a client. One thread.
class ParentLink {
 public:
  using Clock = Transport::Clock;

  // `transport` (to rank 0) and `aggregator` (whose id is `self`) outlive it. After `patience` without a word
  // the parent is given up.
  ParentLink(const Options& options, Transport& transport, EdgeAggregator& aggregator, ClientId self,
             std::chrono::duration<double> patience);

  // Whether the aggregator has nothing to do but to wait for its parent.
  bool is_awaited() const noexcept { return aggregator_.waits_for_parent(); }
  // Registers where that is to be done, and hears one frame, or none by the deadline. Returns what the
  // aggregator asks for; a Finish where the run is over, or the parent is given up. Throws ConfigError on a
  // refusal.
  Actions listen(Clock::time_point deadline, Seconds now);
  void send(const CompressedUpdate& update);
  // The aggregator ends: tells the parent, unless it is it who said so.
  void say_goodbye(const std::string& reason);

  // From the first welcome that is not preliminary: the version from which the run goes on, and the folder of
  // checkpoints that the root shares, if any.
  std::optional<Round> first_version() const noexcept { return first_version_; }
  const std::string& checkpoint_dir() const noexcept { return checkpoint_dir_; }
  // If the parent has asked for the clients' states: calls `save` with the version, and then answers.
  void answer_show(const std::function<void(Round)>& save);

  // Whether the parent has said that the run is over, or is gone.
  bool is_over() const noexcept { return over_; }

 private:
  Actions take(const Frame& frame, Seconds now);
  void start_anew(const std::string& why);

  const Options& options_;
  Transport& transport_;
  EdgeAggregator& aggregator_;
  const ClientId self_;
  Handshake handshake_;
  bool over_ = false;
  std::optional<Round> first_version_, to_save_;
  std::string checkpoint_dir_;
};

}  // namespace gossamer
