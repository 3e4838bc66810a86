#pragma once

#include <vector>

#include "pipeline/stage_group.h"
#include "server/shards/shard_port.h"

namespace gossamer {

// The leader's proxy for the shards other than 0. Throws like StageGroup.
class ShardGroup final : public ShardPort {
 public:
  // Gives each shard the cuts and its range of `initial`. `group` must outlive this, and is set up later.
  ShardGroup(StageGroup& group, std::span<const BlockRange> stages, const Parameters& initial);

  void tell(const std::vector<ShardOrder>& orders) override { send_orders_at(orders, 0); }
  void serve(SendModel& send) override { send_orders_at(orders_of(send), send.since); }
  // Always succeeds, since a pipeline's update is reported only once every shard has its piece.
  bool take(const CompressedUpdate&) override { return true; }
  std::vector<std::vector<ShardSection>> show(std::vector<ShardOrder> orders) override;
  void restore(std::size_t shard, std::vector<ShardSection> sections) override;
  bool is_broken() const noexcept override { return group_.has_failed(); }

 private:
  void send_orders_at(const std::vector<ShardOrder>& orders, Seconds since);

  StageGroup& group_;
  const PipelinePlan& plan_;
};

}  // namespace gossamer
