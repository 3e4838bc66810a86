#pragma once

#include <string>

#include "core/shard_plan.h"
#include "server/shards/shard.h"
#include "server/shards/shard_role.h"

namespace gossamer {

// A shard in a process of its own: clients bring it their parts and get its range from it, when shard 0,
// which is rank 0 of the transport, says so. One thread.
class ShardProcess : public ShardRole {
 public:
  // All references outlive it. Throws ConfigError where the model is too small for so many shards.
  ShardProcess(const Options& options, const Parameters& initial, std::size_t shard, Transport& transport);

 private:
  void registered(const std::string& address) override;
  void first_shard_lost(const std::string& reason) override;
  void obey(const Frame& frame) override;
  void link(ClientId client) override;
  void unlink(ClientId client) override;
  void take_part(const Frame& frame) override;
  void send_model(const Shard::Model& model);

  Shard shard_;
  Frame model_;  // the last one that was sent: often the next one's too
  std::uint64_t bytes_down_ = 0, bytes_up_ = 0;
};

}  // namespace gossamer
