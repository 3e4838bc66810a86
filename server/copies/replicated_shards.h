#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "comms/messages/final_model.h"
#include "server/copies/copy_gate.h"
#include "server/copies/order_log.h"
#include "server/keeper/run_keeper.h"
#include "server/shards/shard_port.h"
#include "server/shards/shard_registry.h"

namespace gossamer {

// Shard 0's view of the other shards with server.replicas = 1 (docs/internals/copies.md). To the coordinator
// it is a port to shards that are never lost. To the driver it is the transport of a single server: it
// handles the shards' frames itself, and passes an update on once all holders have its parts. receive() and
// show() throw RunError if both holders of a range are lost. One thread.
class ReplicatedShards final : public ShardPort, public ForwardingTransport {
 public:
  struct Waits {
    // How long a restarted shard 0 waits for more shards once each range has a holder.
    std::chrono::duration<double> latecomers;
    std::chrono::duration<double> farewell;
  };

  // All references must outlive it. The destructor tells the shards how the run has ended; after a signal
  // with server.end_clients = false they keep waiting instead.
  ReplicatedShards(const Options& options, const ParameterLayout& layout, Transport& transport, Waits waits);

  // Waits for the shards; if they have lost their ranges, sends them the checkpoint's and empties the
  // journal. Then calls `drive`, which replays the journal, and returns its result. Call after the
  // coordinator's restore(). `journal` and `keeper` must outlive the last show().
  std::string run(Journal& journal, RunKeeper& keeper, const std::function<bool()>& stop_requested,
                  const std::function<std::string()>& drive);

  void tell(const std::vector<ShardOrder>& orders) override;
  void serve(SendModel& send) override { tell(orders_of(send)); }
  bool take(const CompressedUpdate&) override { return true; }
  std::vector<std::vector<ShardSection>> show(std::vector<ShardOrder> orders) override;
  void restore(std::size_t range, std::vector<ShardSection> sections) override;
  // Returns whether the ranges are unavailable. They are during a replay, since the shards have newer models.
  bool is_broken() const noexcept override { return is_broken_ || holders_ == 0 || log_.is_replaying(); }
  void handled() override { log_.end_event(holders_); }

  Result<Message> receive(Clock::time_point deadline) override;

 private:
  using OnFrame = std::function<void(const Frame&)>;

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override;

  // Orders, updates and answers, in replicated_shards.cpp.
  bool listen(Clock::time_point deadline, const OnFrame& on_answer = {});
  void handle_shard_frame(std::size_t shard, const Frame& frame, const OnFrame& on_answer);
  bool is_held_back(const Result<Message>& received);
  void send_orders();
  std::uint64_t send_orders_from(ShardSet shards, std::uint64_t position, std::span<const ShardOrder> orders);
  void send_command(ShardSet shards, const CopyCommand& command);
  void send_and_await(ShardSet shards, const CopyCommand& command, const OnFrame& on_answer = {});
  void send_roster(ClientId client, Rank rank);

  // The start, and lost or returning shards, in replicated_holders.cpp.
  bool wait_for_shards(Journal& journal, const std::function<bool()>& stop_requested);
  ShardSet up_to_date_shards(const OrderLog::PastOrders& past) const;
  void continue_after(const OrderLog::PastOrders& past);
  void begin_at_checkpoint();
  void handle_lost_shard(const ShardRegistry::Lost& lost);
  void admit_newcomers();
  void copy_ranges_to(std::size_t shard);
  ShardSet shards_not_yet_holding() const noexcept {
    return is_broken() ? 0 : registry_.present() & ~holders_;
  }

  const std::uint64_t run_id_;
  const bool is_lockstep_, resumes_, ends_at_signal_;
  const Waits waits_;
  const CopyPlan plan_;
  ShardRegistry registry_;
  CopyGate gate_;
  OrderLog log_;
  RunKeeper* keeper_ = nullptr;

  ShardSet holders_ = 0;        // the shards whose ranges are up to date
  ShardSet announced_ = 0;      // the holders that shards and clients know of
  ShardSet awaited_ = 0;        // the shards that have not answered a command yet
  std::uint64_t position_ = 0;  // the number of the next order to be sent
  bool is_urgent_ = false;      // a client waits for an unsent order
  bool can_copy_ = true;        // ranges can be copied now: Shard::save() would miss nothing
  bool is_broken_ = false;
  std::map<std::size_t, std::string> losses_;             // why each shard was last lost
  std::map<std::size_t, std::vector<Frame>> checkpoint_;  // sections by range, until wait_for_shards()
  std::map<ClientId, Rank> clients_;                      // the rank of each welcomed client
  std::deque<Result<Message>> deferred_;                  // messages that wait for the driver
};

}  // namespace gossamer
