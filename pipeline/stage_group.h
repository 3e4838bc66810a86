#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/checkpoint.h"
#include "core/work_terms.h"
#include "pipeline/stage_router.h"
#include "pipeline/timeline.h"

namespace gossamer {

// A pipeline's finished round of work.
struct PipelineOutcome {
  UpdateInfo info{};  // `client` is the pipeline
  std::uint64_t bytes_up = 0, bytes_down = 0;
  std::vector<Compressed> updates{};  // by stage, if there is a server
};

// All stages as the leader sees them. Its calls wait for their answers, and run the nodes of this process
// meanwhile. All throw RunError if a stage has failed or is lost.
class StageGroup {
 public:
  // All references outlive it.
  StageGroup(const Options& options, const ModelOutline& model, StageRouter& router);

  // Comes first, once.
  void set_up(std::vector<BlockRange> stages);
  bool is_set_up() const noexcept { return !stages_.empty(); }
  bool is_intact() const noexcept {
    return std::ssize(state_floats_) == plan_.nodes() && !router_.has_failed();
  }
  bool has_failed() const noexcept { return router_.has_failed(); }
  const ModelOutline& model() const noexcept { return model_; }
  const std::vector<BlockRange>& stages() const noexcept { return stages_; }
  const PipelinePlan& plan() const noexcept { return plan_; }
  const ParameterLayout& layout_of(std::int64_t stage) const {
    return layouts_[static_cast<std::size_t>(stage)];
  }

  // `weights`: by stage, if there is a server. `since`: when the work began, in virtual time. Returns the
  // bytes of these weights.
  std::uint64_t train(ClientId pipeline, Round round, const WorkTerms& terms, Seconds since,
                      std::span<const Compressed> weights = {});
  bool is_at_work() const noexcept { return !at_work_.empty(); }
  // The next pipeline that ends its work. Not set if `gives_up` returns true before.
  std::optional<PipelineOutcome> next_outcome(const std::function<bool()>& gives_up = {});

  // The logits of the first pipeline, in evaluation mode.
  FloatBuffer predict(const StageInput& input);
  // Its weights, chunk by chunk. `offset` is the chunk's place in its stage.
  using WeightSink = std::function<void(BlockRange stage, std::size_t offset, std::span<const float> values)>;
  void gather_weights(const WeightSink& sink);
  // Gives all pipelines the first weights of this process's stages, one stage at a time.
  void scatter_weights(StageHost& host);

  // The cuts, the nodes' states, and without a server the weights. They are fetched in chunks while the file
  // is written.
  void save(CheckpointWriter& writer);
  // In place of set_up(). Returns false if save() had no part in the checkpoint.
  bool restore(const CheckpointReader& reader);

  // Both count as control bytes.
  void command(Node to, StageMessage message, Seconds since = 0) {
    control_bytes_ += send(to, std::move(message), since);
  }
  StageMessage answer(Node from, Subject subject);

  // The run's clock, which starts at `offset`.
  void start_clock(Seconds offset);
  Seconds now() const;
  // The bytes of commands, answers, evaluations and checkpoints since the last call.
  std::uint64_t take_control_bytes() noexcept { return std::exchange(control_bytes_, 0); }
  // Null before the first outcome.
  const Timeline* timeline() const noexcept { return has_trained_ ? &timeline_ : nullptr; }

 private:
  struct Work {
    PipelineOutcome outcome;
    std::set<std::pair<Node, Subject>> awaited;
  };
  struct Chunk {
    std::string name;
    Node node;
    StageVector vector;
    std::size_t offset, size;
  };

  // Returns its counted bytes. A command that follows its tensor is not counted as a frame of its own.
  std::uint64_t send(Node to, StageMessage message, Seconds since = 0);
  void get(Node node, StageVector vector, std::size_t offset, std::span<float> into);
  void put(Node node, StageVector vector, std::size_t offset, std::span<const float> values);
  std::optional<StageMessage> next_result(const std::function<bool()>& gives_up);
  void note_report(const StageMessage& message, PipelineOutcome& outcome);
  void settle_idle_shares(ClientId pipeline);
  std::vector<Chunk> chunks() const;
  std::size_t most_state_floats(std::int64_t stage) const;

  const Options options_;
  const PipelinePlan plan_;
  const ModelOutline& model_;
  StageRouter& router_;
  std::vector<BlockRange> stages_;
  std::vector<ParameterLayout> layouts_;
  std::vector<std::size_t> state_floats_;  // by node
  std::map<ClientId, Work> at_work_;
  Timeline timeline_;
  bool has_trained_ = false;
  std::uint64_t control_bytes_ = 0;
  Seconds time_ = 0;  // virtual: now; otherwise the time at start_
  std::chrono::steady_clock::time_point start_{};
};

}  // namespace gossamer
