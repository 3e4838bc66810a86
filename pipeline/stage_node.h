#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "client/trainers/learning_rate.h"
#include "pipeline/stage_round.h"

namespace gossamer {

// One stage of one pipeline: it carries out its conductor's commands. It has no I/O and never blocks.
class StageNode {
 public:
  // `options`, `host` and `virtual_time` (null on the wall clock) outlive it.
  StageNode(const Options& options, StageHost& host, Node self, const VirtualStages* virtual_time,
            StagePost::Send send);

  // Throws RunError for a letter that it does not expect.
  void deliver(Letter letter) { post_.deliver(std::move(letter)); }
  // Makes one step. Returns false if it waits for a letter. Throws RunError with the stage's name.
  bool advance();

 private:
  bool step();
  void obey(const Letter& command);
  void set_up(const Letter& command);
  void copy(const Letter& command);
  void predict(const Letter& command);
  void begin_round(const Letter& command);
  void end_round();
  std::vector<std::span<float>> parts_of(StageVector vector);
  void say_ready();

  const Options& options_;
  StageHost& host_;
  const VirtualStages* virtual_time_;
  StagePost post_;
  LearningRate rates_;
  const bool keeps_optimizer_;
  std::optional<StageTools> tools_;
  std::optional<StageRound> work_;
  Round round_ = 0, rate_round_ = 0;
  float optimizer_steps_ = 0;  // as a part of the state

  // With a server:
  std::unique_ptr<Compressor> up_;
  FloatBuffer residual_;
  FloatBuffer received_;
};

}  // namespace gossamer
