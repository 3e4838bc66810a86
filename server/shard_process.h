#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "comms/handshake.h"
#include "comms/transport.h"
#include "core/shard_plan.h"
#include "server/connections.h"
#include "server/shard.h"

namespace gossamer {

// A shard in a process of its own: clients bring it their parts and get its range from it, when shard 0,
// which is rank 0 of the transport, says so. One thread.
class ShardProcess {
 public:
  // All references outlive it. Throws ConfigError where the model is too small for so many shards.
  ShardProcess(const Options& options, const Parameters& initial, std::size_t shard, Transport& transport);

  // Registers with shard 0, which tells clients that this shard is at `address`, and serves until shard 0
  // says that the run is over; returns its reason. RunError where shard 0 is lost, or silent for `patience`,
  // or says that the run failed. ConfigError on a refusal.
  std::string run(const std::string& address, std::chrono::duration<double> patience,
                  const std::function<bool()>& stop_requested);

 private:
  using Clock = Transport::Clock;

  void take(Result<Message> received);
  void obey(const Frame& frame);
  void admit(const Connections::Applicant& applicant);
  void take_part(const Frame& frame);
  void send_model(const Shard::Model& model);
  void lose(const std::vector<ClientId>& clients);
  void tell(const Frame& frame);

  const Options& options_;
  const ParameterLayout& layout_;  // of the whole model
  const std::uint64_t run_id_;
  const ClientId id_;
  const std::size_t number_;
  Transport& transport_;
  Connections connections_;
  Shard shard_;
  std::optional<Handshake> handshake_;  // with shard 0; from the first run() on
  Frame model_;                         // the last one that was sent: often the next one's too
  std::uint64_t bytes_down_ = 0, bytes_up_ = 0;
  std::optional<std::string> end_;
};

}  // namespace gossamer
