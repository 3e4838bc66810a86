#include "pipeline/stage_group.h"

#include <algorithm>
#include <stdexcept>
#include <tuple>
#include <utility>

#include "compression/compressor.h"
#include "core/error.h"
#include "core/optimizers/client_optimizer.h"
#include "pipeline/served_range.h"

namespace gossamer {
namespace {

constexpr const char* kCutsSection = "pipeline.cuts";

bool is_round_result(const StageMessage& message) {
  return message.subject == Subject::update || message.subject == Subject::report ||
         message.subject == Subject::notice;
}

}  // namespace

StageGroup::StageGroup(const Options& options, const ModelOutline& model, StageRouter& router)
    : options_(options),
      plan_(options),
      model_(model),
      router_(router),
      timeline_{options.text("pipeline.schedule"), "", router.is_virtual() ? "virtual" : "wall", {}} {}

void StageGroup::set_up(std::vector<BlockRange> stages) {
  stages_ = std::move(stages);
  timeline_.cuts = cut_names(model_, stages_);
  for (const BlockRange blocks : stages_) layouts_.emplace_back(model_.tensors(blocks));
  for (Node node = 0; node < plan_.nodes(); ++node) {
    const BlockRange blocks = stages_[static_cast<std::size_t>(plan_.stage_of(node))];
    std::string names = model_.blocks[blocks.first].name;
    if (blocks.end - blocks.first > 1) names.append(" to ").append(model_.blocks[blocks.end - 1].name);
    timeline_.rows.push_back({plan_.name_of(node), std::move(names), layout_of(plan_.stage_of(node)).size()});
    command(node, control_message(SetUpStage{blocks}));
  }
  for (Node node = 0; node < plan_.nodes(); ++node) {
    const StageMessage ready = answer(node, Subject::ready);
    const std::uint64_t floats = std::get<StageReady>(ready.control).state_floats;
    if (floats > most_state_floats(plan_.stage_of(node)))
      reject_message(plan_, ready, "a state that is larger than its optimizer and residual");
    state_floats_.push_back(floats);
  }
}

std::size_t StageGroup::most_state_floats(std::int64_t stage) const {
  std::size_t floats = client_optimizers().make(options_, 1)->moments().size() * layout_of(stage).size() + 1;
  if (!plan_.has_server) return floats;
  for (const ParameterLayout& piece :
       stage_pieces_by_shard(model_, stages_[static_cast<std::size_t>(stage)], plan_.shards))
    floats += piece.size() > 0 ? up_compressors().make(options_, piece)->state_floats() : 0;
  return floats;
}

std::uint64_t StageGroup::send(Node to, StageMessage message, Seconds since) {
  const std::uint64_t bytes = message.traffic_bytes();
  message.from = plan_.leader();
  message.sent = since;
  router_.send(to, std::move(message));
  return bytes;
}

StageMessage StageGroup::answer(Node from, Subject subject) {
  std::deque<StageMessage>& messages = router_.leader_inbox();
  for (std::size_t seen = 0;;) {
    for (; seen < messages.size(); ++seen) {
      if (messages[seen].from != from || messages[seen].subject != subject) continue;
      StageMessage message = std::move(messages[seen]);
      messages.erase(messages.begin() + static_cast<std::ptrdiff_t>(seen));
      control_bytes_ += message.traffic_bytes();
      return message;
    }
    if (!router_.step_or_wait()) throw std::logic_error("pipeline: a command has no answer");
  }
}

std::uint64_t StageGroup::train(ClientId pipeline, Round round, const WorkTerms& terms, Seconds since,
                                std::span<const Compressed> weights) {
  const auto [entry, is_new] = at_work_.try_emplace(pipeline);
  if (!is_new) throw std::logic_error("pipeline: new work before the end of the last");
  PendingOutcome& work = entry->second;
  work.outcome.info = {pipeline, round, static_cast<std::uint64_t>(round)};
  work.outcome.updates.resize(weights.size());
  for (const Node shard : plan_.non_leader_shards()) work.awaited.emplace(shard, Subject::notice);
  const TrainStage task{terms.steps, terms.model_round > 0 ? terms.model_round : round};
  std::uint64_t bytes = 0;
  for (std::int64_t stage = 0; stage < plan_.stages; ++stage) {
    const Node node = plan_.node(pipeline, stage);
    work.awaited.emplace(node, Subject::report);
    if (plan_.has_server) {
      const Compressed& content = weights[static_cast<std::size_t>(stage)];
      bytes += send(node, {.subject = Subject::weights, .round = round, .content = content}, since);
      work.awaited.emplace(node, Subject::update);
    }
    const std::uint64_t command_bytes = send(node, control_message(task, round), since);
    if (!plan_.has_server) control_bytes_ += command_bytes;
  }
  return bytes;
}

// Returns the leader's earliest message. In virtual time all nodes finish their work first, since the message
// of any may have the earliest arrival time.
std::optional<StageMessage> StageGroup::next_round_result(const std::function<bool()>& gives_up) {
  std::deque<StageMessage>& messages = router_.leader_inbox();
  while (router_.is_virtual() || messages.empty()) {
    if (gives_up && gives_up()) return std::nullopt;
    if (!router_.step_or_wait()) break;
  }
  if (messages.empty()) throw std::logic_error("pipeline: all stages wait");
  const auto first = std::ranges::min_element(
      messages, {}, [](const StageMessage& message) { return std::tuple(message.arrives, message.from); });
  StageMessage message = std::move(*first);
  messages.erase(first);
  if (!is_round_result(message)) reject_message(plan_, message, "an answer without a question");
  if (router_.is_virtual()) time_ = std::max(time_, message.arrives);
  return message;
}

std::optional<PipelineOutcome> StageGroup::next_outcome(const std::function<bool()>& gives_up) {
  while (const std::optional<StageMessage> message = next_round_result(gives_up)) {
    const bool is_notice = message->subject == Subject::notice;
    const auto work = at_work_.find(is_notice ? message->index : plan_.pipeline_of(message->from));
    if (work == at_work_.end() || work->second.outcome.info.round != message->round ||
        work->second.awaited.erase({message->from, message->subject}) == 0)
      reject_message(plan_, *message, "a result out of turn");
    PipelineOutcome& outcome = work->second.outcome;
    if (message->subject == Subject::report) {
      record_report(*message, outcome);
    } else if (is_notice) {
      control_bytes_ += message->traffic_bytes();
      outcome.bytes_up += static_cast<std::uint64_t>(message->samples);
    } else {
      outcome.bytes_up += message->traffic_bytes();
      outcome.updates[static_cast<std::size_t>(plan_.stage_of(message->from))] = message->content;
    }
    if (!work->second.awaited.empty()) continue;
    compute_idle_shares(work->first);
    return std::move(at_work_.extract(work).mapped().outcome);
  }
  return std::nullopt;
}

void StageGroup::record_report(const StageMessage& message, PipelineOutcome& outcome) {
  const auto& report = std::get<StageReport>(message.control);
  if (!report.is_valid()) reject_message(plan_, message, "a report with invalid times or counts");
  control_bytes_ += message.traffic_bytes();
  outcome.bytes_up += report.totals.bytes_up;
  outcome.bytes_down += report.totals.bytes_down;
  timeline_.rows[static_cast<std::size_t>(message.from)].report = report;
  if (!plan_.is_last(message.from)) return;
  outcome.info.weight = report.weight;
  outcome.info.samples = report.samples;
  outcome.info.train_loss = report.train_loss;
}

void StageGroup::compute_idle_shares(ClientId pipeline) {
  const auto rows =
      std::span(timeline_.rows).subspan(static_cast<std::size_t>(plan_.node(pipeline, 0)), stages_.size());
  Seconds end = 0;
  for (const Timeline::Row& row : rows) end = std::max(end, row.report.totals.end);
  for (Timeline::Row& row : rows) row.idle_share = end > 0 ? 1 - row.report.totals.busy / end : 0;
  has_trained_ = true;
}

FloatBuffer StageGroup::predict(const StageInput& input) {
  const bool has_tokens = !input.tokens.empty();
  command(0, {.subject = has_tokens ? Subject::tokens : Subject::features,
              .samples = input.examples,
              .content = has_tokens ? pack(input.tokens) : pack(input.floats)});
  const StageMessage message = answer(plan_.stages - 1, Subject::floats);
  FloatBuffer logits(static_cast<std::size_t>(input.examples) * floats_in_shape(model_.blocks.back().output));
  if (!unpack(message.content, std::span(logits))) reject_message(plan_, message, "logits of another size");
  return logits;
}

void StageGroup::fetch_floats(Node node, StageVector vector, std::size_t offset, std::span<float> into) {
  command(node, control_message(CopyStageVector{false, vector, offset, into.size()}));
  const StageMessage message = answer(node, Subject::floats);
  if (!unpack(message.content, into)) reject_message(plan_, message, "another number of floats");
}

// Sends a chunk to a node. Weights go to the same stage of all pipelines.
void StageGroup::send_floats(Node node, StageVector vector, std::size_t offset,
                             std::span<const float> values) {
  const StageMessage floats{.subject = Subject::floats, .content = pack(values)};
  const Node end = vector == StageVector::values ? plan_.nodes() : node + 1;
  for (; node < end; node += plan_.stages) {
    command(node, floats);
    send(node, control_message(CopyStageVector{true, vector, offset, values.size()}));
    answer(node, Subject::ready);
  }
}

void StageGroup::gather_weights(const WeightSink& sink) {
  FloatBuffer values;
  for (const CheckpointChunk& chunk : checkpoint_chunks()) {
    if (chunk.vector != StageVector::values) continue;
    values.resize(chunk.size);
    fetch_floats(chunk.node, chunk.vector, chunk.offset, values);
    sink(stages_[static_cast<std::size_t>(chunk.node)], chunk.offset, values);
  }
}

void StageGroup::scatter_weights(StageHost& host) {
  std::unique_ptr<ModelStage> stage;
  for (const CheckpointChunk& chunk : checkpoint_chunks()) {
    if (chunk.vector != StageVector::values) continue;
    if (chunk.offset == 0) {
      stage.reset();
      stage = host.make_stage(0, stages_[static_cast<std::size_t>(chunk.node)]);
    }
    send_floats(chunk.node, chunk.vector, chunk.offset, stage->values().subspan(chunk.offset, chunk.size));
  }
}

// Lists the chunks of a checkpoint. Only the first pipeline's weights count, since a ring's are all equal.
std::vector<StageGroup::CheckpointChunk> StageGroup::checkpoint_chunks() const {
  std::vector<CheckpointChunk> all;
  const auto add = [&](Node node, StageVector vector, const std::string& name, std::size_t floats) {
    for (std::size_t offset = 0; offset < floats; offset += kChunkFloats) {
      all.push_back({"pipeline." + name + '.' + std::to_string(node) + '.' + std::to_string(offset), node,
                     vector, offset, std::min(kChunkFloats, floats - offset)});
    }
  };
  for (Node node = 0; node < plan_.nodes(); ++node) {
    if (!plan_.has_server && node < plan_.stages)
      add(node, StageVector::values, "values", layout_of(node).size());
    add(node, StageVector::state, "state", state_floats_[static_cast<std::size_t>(node)]);
  }
  return all;
}

void StageGroup::save(CheckpointWriter& writer) {
  writer.add_text(kCutsSection, timeline_.cuts);
  for (const CheckpointChunk& chunk : checkpoint_chunks()) {
    writer.add_stream(chunk.name, chunk.size * sizeof(float),
                      [this, chunk](const CheckpointWriter::Sink& sink) {
                        FloatBuffer values(chunk.size);
                        fetch_floats(chunk.node, chunk.vector, chunk.offset, values);
                        sink(std::as_bytes(std::span(values)));
                      });
  }
}

bool StageGroup::restore(const CheckpointReader& reader) {
  if (!reader.has(kCutsSection)) return false;
  std::vector<BlockRange> stages =
      cut_at(model_, "the checkpoint's cuts", std::string(reader.text(kCutsSection)));
  if (std::ssize(stages) != plan_.stages) throw FileError("the checkpoint has another number of stages");
  set_up(std::move(stages));
  for (const CheckpointChunk& chunk : checkpoint_chunks()) {
    const std::span<const float> values = reader.floats(chunk.name);
    if (values.size() != chunk.size) throw FileError("the checkpoint's " + chunk.name + " has another size");
    send_floats(chunk.node, chunk.vector, chunk.offset, values);
    reader.forget(chunk.name);
  }
  return true;
}

void StageGroup::start_clock(Seconds offset) {
  time_ = offset;
  start_ = std::chrono::steady_clock::now();
}

Seconds StageGroup::now() const {
  if (router_.is_virtual()) return time_;
  return time_ + std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count();
}

}  // namespace gossamer
