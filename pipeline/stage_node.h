#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "core/optimizers/learning_rate.h"
#include "pipeline/stage_round.h"

namespace gossamer {

// One stage of one pipeline: it carries out its leader's commands. It has no I/O and never blocks.
class StageNode {
 public:
  // `options`, `host` and `virtual_time` (null on the wall clock) must outlive this object.
  StageNode(const Options& options, StageHost& host, Node self, const StageTimeModel* virtual_time,
            StageInbox::Send send);

  // Queues a message. Throws RunError if this node does not expect it.
  void deliver(StageMessage message) { inbox_.deliver(std::move(message)); }
  // Makes one step, or returns false if it has to wait for a message. Throws RunError with the stage's name.
  bool advance();

 private:
  // The part of this stage's weights that one shard holds.
  struct ShardPiece {
    std::size_t offset, size;
    std::unique_ptr<Compressor> up;  // compresses the piece's update; null if it is empty
  };

  bool step();
  void execute(const StageMessage& command);
  bool receive_weights();
  void set_up(const StageMessage& command);
  void copy_floats(const StageMessage& command);
  void predict(const StageMessage& command);
  void begin_round(const StageMessage& command);
  void send_update();
  void end_round();
  std::vector<std::span<float>> spans_of_vector(StageVector vector);
  void send_ready();

  const Options& options_;
  StageHost& host_;
  const StageTimeModel* virtual_time_;
  StageInbox inbox_;
  LearningRate rates_;
  const bool keeps_optimizer_;
  std::optional<StageContext> context_;
  std::optional<StageRound> work_;
  Round round_ = 0, rate_round_ = 0;
  float optimizer_steps_ = 0;  // a float, so that it can be part of the state vector

  // These members are used only with a parameter server.
  std::map<Node, ShardPiece> pieces_;  // by shard; the leader's piece may be empty
  std::set<Node> awaited_;             // the shards whose weights `command_` waits for
  StageMessage command_;
  FloatBuffer residual_;  // the compressors' states, piece after piece
  FloatBuffer received_;
};

}  // namespace gossamer
