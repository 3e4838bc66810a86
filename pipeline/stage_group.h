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

// The leader's proxy for all stages. Its calls wait for their answers, and run the nodes of this process
// meanwhile. All throw RunError if a stage has failed or is lost.
class StageGroup {
 public:
  // The arguments must outlive this object.
  StageGroup(const Options& options, const ModelOutline& model, StageRouter& router);

  // Gives each stage its blocks. Call it once, before all other commands.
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

  // Starts a pipeline's round, and returns the bytes of `weights`, which a parameter server gives per stage.
  // `since` is when the work began, in virtual time.
  std::uint64_t train(ClientId pipeline, Round round, const WorkTerms& terms, Seconds since,
                      std::span<const Compressed> weights = {});
  bool is_any_pipeline_training() const noexcept { return !at_work_.empty(); }
  // Waits for the next pipeline to finish its round. Returns nothing if `gives_up` returns true first.
  std::optional<PipelineOutcome> next_outcome(const std::function<bool()>& gives_up = {});

  // Returns the logits of the first pipeline, in evaluation mode.
  FloatBuffer predict(const StageInput& input);
  // Receives the first pipeline's weights, chunk by chunk. `offset` is the chunk's place in its stage.
  using WeightSink = std::function<void(BlockRange stage, std::size_t offset, std::span<const float> values)>;
  void gather_weights(const WeightSink& sink);
  // Makes each stage in this process, one at a time, and sends its initial weights to all pipelines.
  void scatter_weights(StageHost& host);

  // Saves the cuts, the nodes' states, and without a server the weights. They are fetched in chunks while the
  // file is written.
  void save(CheckpointWriter& writer);
  // Sets the stages up from a checkpoint, in place of set_up(). Returns false if it has nothing from save().
  bool restore(const CheckpointReader& reader);

  // command() sends a command, and answer() waits for a node's answer. Both count as control bytes.
  void command(Node to, StageMessage message, Seconds since = 0) {
    control_bytes_ += send(to, std::move(message), since);
  }
  StageMessage answer(Node from, Subject subject);

  // Starts the run's clock at `offset`.
  void start_clock(Seconds offset);
  Seconds now() const;
  // Returns the bytes of commands, answers, evaluations and checkpoints since the last call.
  std::uint64_t take_control_bytes() noexcept { return std::exchange(control_bytes_, 0); }
  // Returns the timeline of the newest rounds; null before any pipeline has finished one.
  const Timeline* timeline() const noexcept { return has_trained_ ? &timeline_ : nullptr; }

 private:
  struct PendingOutcome {
    PipelineOutcome outcome;
    std::set<std::pair<Node, Subject>> awaited;
  };
  struct CheckpointChunk {
    std::string name;
    Node node;
    StageVector vector;
    std::size_t offset, size;
  };

  // Sends a message, and returns its counted bytes. A command that follows its tensor counts no extra frame.
  std::uint64_t send(Node to, StageMessage message, Seconds since = 0);
  void fetch_floats(Node node, StageVector vector, std::size_t offset, std::span<float> into);
  void send_floats(Node node, StageVector vector, std::size_t offset, std::span<const float> values);
  std::optional<StageMessage> next_round_result(const std::function<bool()>& gives_up);
  void record_report(const StageMessage& message, PipelineOutcome& outcome);
  void compute_idle_shares(ClientId pipeline);
  std::vector<CheckpointChunk> checkpoint_chunks() const;
  std::size_t most_state_floats(std::int64_t stage) const;

  const Options options_;
  const PipelinePlan plan_;
  const ModelOutline& model_;
  StageRouter& router_;
  std::vector<BlockRange> stages_;
  std::vector<ParameterLayout> layouts_;
  std::vector<std::size_t> state_floats_;  // by node
  std::map<ClientId, PendingOutcome> at_work_;
  Timeline timeline_;
  bool has_trained_ = false;
  std::uint64_t control_bytes_ = 0;
  Seconds time_ = 0;  // the virtual time now, or with a wall clock the run's time at start_
  std::chrono::steady_clock::time_point start_{};
};

}  // namespace gossamer
