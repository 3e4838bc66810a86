#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/shard_plan.h"
#include "server/copies/held_range.h"
#include "server/shards/shard_role.h"

namespace gossamer {

// A shard other than shard 0, with server.replicas = 1: it holds its own range and a replica of another. It
// keeps both if shard 0 is lost, and registers again. One thread.
class HolderProcess final : public ShardRole {
 public:
  // `options`, `transport` and the layout must outlive it. Throws ConfigError if the model is too small.
  HolderProcess(const Options& options, const Parameters& initial, std::size_t shard, Transport& transport);
  HolderProcess(const HolderProcess&) = delete;
  HolderProcess& operator=(const HolderProcess&) = delete;

 private:
  void registered(const std::string& address) override;
  void first_shard_lost(const std::string& reason) override;
  void obey(const Frame& frame) override;
  void link(ClientId client) override;
  void unlink(ClientId) override {}  // the client connects again, or gives up by itself
  void take_part(const Frame& frame) override;

  void run_command(const CopyCommand& command);
  void set_holders(ShardSet holders);
  void answer_show_orders(const std::vector<ShardOrder>& orders);
  void send_snapshot(HeldRange& range);
  void send_model(const Frame& model, bool is_repeated);
  void send_notice(PartReceipt notice);
  bool serves_range(std::size_t range) const { return plan_.serving_holder_of(range, holders_) == number_; }
  HeldRange* find(std::size_t range);
  // Returns a range that this shard holds; throws RunError for any other.
  HeldRange& range_at(std::size_t range);

  CopyPlan plan_;
  std::size_t piece_bytes_;  // the size of the pieces in which snapshots are sent
  std::vector<HeldRange> ranges_;
  std::uint64_t position_ = 0;  // the number of the next order; 0: the ranges are not loaded
  bool is_loading_ = false;
  ShardSet holders_ = 0;
  ShardTraffic traffic_;
};

}  // namespace gossamer
