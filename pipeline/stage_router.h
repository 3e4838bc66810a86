#pragma once

#include <deque>
#include <exception>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "comms/transport.h"
#include "pipeline/shard_node.h"
#include "pipeline/stage_node.h"

namespace gossamer {

// Carries frames between the processes of a pipeline-parallel run, addressed by node. Not thread-safe.
class StageNetwork {
 public:
  using Clock = Transport::Clock;
  virtual ~StageNetwork() = default;
  // Queues a frame without waiting. Throws RunError if that is impossible.
  virtual void send(Node to, const Frame& frame) = 0;
  // Returns the next frame, or nothing at the deadline. Its sender is checked as far as the transport can
  // tell. Throws RunError, with the process's name, if one is lost.
  virtual std::optional<Frame> receive(Clock::time_point deadline) = 0;
  virtual void flush(Clock::time_point deadline) = 0;
};

// Returns a StageNetwork over a transport that reaches every rank and outlives it. Rank 0 has the leader, and
// also node 0 unless the leader is a parameter server. Shard s is on rank s.
std::unique_ptr<StageNetwork> make_rank_stage_network(Transport& transport, const PipelinePlan& plan);
Rank rank_of_node(const PipelinePlan& plan, Node node);

// Runs the nodes of one process, and routes their messages to one another, to the leader and to the network.
class StageRouter {
 public:
  struct Parts {
    std::vector<Node> nodes{};
    bool has_leader = false;
    StageNetwork* network = nullptr;         // null if all nodes are in this process
    StageTimeModel* virtual_time = nullptr;  // null on the wall clock
  };
  // The arguments, and the objects that `parts` points to, must outlive this object.
  StageRouter(const Options& options, StageHost& host, const Parts& parts);
  StageRouter(const StageRouter&) = delete;
  StageRouter& operator=(const StageRouter&) = delete;

  void send(Node to, StageMessage message);
  // Makes one step of a node, or if none can move waits briefly for the network. Returns false if nothing is
  // left to happen. Throws RunError if the run has failed, here or elsewhere, and again in each later call.
  bool step_or_wait();
  // Tells the other processes of the end, which is a failure unless `success`. Does not throw.
  void finish(const std::string& reason, bool success) noexcept;

  // In a process without the leader, runs the nodes until the leader ends the run. Returns false after a
  // request to stop. Throws like step_or_wait(), after telling the leader the reason.
  bool follow(const std::function<bool()>& stop_requested);

  std::deque<StageMessage>& leader_inbox() noexcept { return leader_inbox_; }
  bool is_virtual() const noexcept { return virtual_time_ != nullptr; }
  bool has_failed() const noexcept { return failure_ != nullptr; }
  bool has_local_nodes() const noexcept { return !nodes_.empty(); }

 private:
  bool step();
  void deliver(Node to, StageMessage message);
  void handle_frame(Frame frame);

  const PipelinePlan plan_;
  const std::uint64_t run_id_;
  const Node self_;  // with a network: the only follower here, or else the leader
  const bool has_leader_;
  StageNetwork* network_;
  StageTimeModel* virtual_time_;
  std::map<Node, std::unique_ptr<StageNode>> nodes_;
  std::map<Node, ShardNode> shards_;
  std::set<Node> runnable_;
  std::deque<StageMessage> leader_inbox_;
  bool is_over_ = false;
  std::exception_ptr failure_;
};

}  // namespace gossamer
