#pragma once

#include <map>
#include <memory>
#include <set>
#include <vector>

#include "pipeline/served_range.h"
#include "pipeline/stage_inbox.h"
#include "server/shards/shard.h"

// Chilimbi et al.: "Project Adam: building an efficient and scalable deep learning training system", OSDI
// 2014: each machine of a model replica talks to the shards that hold its weights.
namespace gossamer {

// A shard other than 0 of the pipelines' server. It has no I/O, never blocks, and never has the whole model.
class ShardNode {
 public:
  // `options` and `model` must outlive this object.
  ShardNode(const Options& options, const ModelOutline& model, Node self, StageInbox::Send send)
      : options_(options), model_(model), plan_(options), self_(self), send_(std::move(send)) {}

  // Handles a message at once. Throws RunError for an unexpected one.
  void deliver(const StageMessage& message);

 private:
  struct PendingUpdate {
    StageMessage notice;
    std::vector<Compressed> updates{};  // by stage
    std::set<Node> awaited{};
  };

  void set_up(const StageMessage& message);
  void send_model_pieces(const Shard::Model& model, Seconds since);
  void receive_update(const StageMessage& message);
  void send(Node to, StageMessage message);

  const Options& options_;
  const ModelOutline& model_;
  const PipelinePlan plan_;
  const Node self_;
  StageInbox::Send send_;
  std::vector<BlockRange> stages_;
  std::unique_ptr<ServedRange> range_;
  std::unique_ptr<Shard> shard_;
  std::map<ClientId, PendingUpdate> at_work_;
};

}  // namespace gossamer
