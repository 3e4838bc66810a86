#include "pipeline/stage_node.h"

#include <algorithm>
#include <new>
#include <string_view>
#include <utility>

#include "core/error.h"
#include "core/optimizers/selective_decay.h"
#include "core/settings/kept_momentum.h"
#include "pipeline/served_range.h"

namespace gossamer {

StageNode::StageNode(const Options& options, StageHost& host, Node self, const StageTimeModel* virtual_time,
                     StageInbox::Send send)
    : options_(options),
      host_(host),
      virtual_time_(virtual_time),
      inbox_(PipelinePlan(options), self, virtual_time != nullptr, std::move(send)),
      rates_(options),
      keeps_optimizer_(keeps_momentum(options)) {}

bool StageNode::advance() {
  const auto named = [&](std::string_view reason) {
    return RunError(inbox_.plan.name_of(inbox_.self) + (work_ ? ", round " + std::to_string(round_) : "") +
                    ": " + std::string(reason.substr(0, reason.find('\n'))));
  };
  try {
    return step();
  } catch (const RunError& error) {
    throw named(error.what());
  } catch (const Error&) {
    throw;
  } catch (const std::bad_alloc&) {
    throw named("out of memory; use more pipeline.stages or pipeline.micro_batches");
  } catch (const std::exception& error) {
    throw named(host_.reason_of(error));
  }
}

bool StageNode::step() {
  if (work_) {
    const StageRound::Progress progress = work_->advance();
    if (progress == StageRound::Progress::done) end_round();
    return progress != StageRound::Progress::waits;
  }
  if (!awaited_.empty()) return receive_weights();
  const std::optional<StageMessage> command = inbox_.take_command();
  if (command) execute(*command);
  return command.has_value();
}

void StageNode::execute(const StageMessage& command) {
  if (context_.has_value() == (command.subject == Subject::set_up))
    reject_message(inbox_.plan, command, "a command out of turn");
  if (command.subject == Subject::set_up) return set_up(command);
  if (command.subject == Subject::train) return begin_round(command);
  if (command.subject == Subject::copy) return copy_floats(command);
  predict(command);
}

bool StageNode::receive_weights() {
  const std::span<float> values = context_->stage->values();
  while (!awaited_.empty() && inbox_.has(Subject::weights)) {
    const StageMessage weights = inbox_.take(Subject::weights);
    if (weights.round != round_ || awaited_.erase(weights.from) == 0)
      reject_message(inbox_.plan, weights, "weights out of turn");
    const ShardPiece& piece = pieces_.at(weights.from);
    if (!unpack(weights.content, values.subspan(piece.offset, piece.size)))
      reject_message(inbox_.plan, weights, "weights of another size");
  }
  // The leader's weights must precede its command. Only those of other shards can come later.
  if (awaited_.contains(command_.from))
    reject_message(inbox_.plan, command_,
                   "a command without its " + std::to_string(pieces_.at(command_.from).size) + " floats");
  if (!awaited_.empty()) return false;
  if (inbox_.plan.has_server) received_.assign(values.begin(), values.end());
  work_.emplace(inbox_, *context_, command_);
  return true;
}

void StageNode::set_up(const StageMessage& command) {
  const PipelinePlan& plan = inbox_.plan;
  const ModelOutline& model = host_.outline();
  const BlockRange blocks = std::get<SetUpStage>(command.control).blocks;
  if (blocks.first >= blocks.end || blocks.end > model.blocks.size() ||
      (blocks.first == 0) != plan.is_first(inbox_.self) ||
      (blocks.end == model.blocks.size()) != plan.is_last(inbox_.self))
    reject_message(plan, command, "blocks that are not a stage of this model");
  const ClientId pipeline = plan.pipeline_of(inbox_.self);
  auto source = plan.is_first(inbox_.self) ? host_.make_source(pipeline) : nullptr;
  if (source && source->examples() < smallest_micro_batch(model))
    throw RunError("its data has " + std::to_string(source->examples()) + " examples, too few to train on");
  auto stage = host_.make_stage(pipeline, blocks);
  const ParameterLayout& layout = *stage->layout();
  auto optimizer = make_client_optimizer(options_, layout.tensors());
  optimizer->reset();
  if (plan.has_server) {
    std::size_t shard = 0, offset = 0;
    for (const ParameterLayout& piece : stage_pieces_by_shard(model, blocks, plan.shards)) {
      auto up = piece.size() > 0 ? up_compressors().make(options_, piece) : nullptr;
      if (up) residual_.resize(residual_.size() + up->state_floats(), 0.0F);
      if (up || shard == 0) pieces_[plan.shard_node(shard)] = {offset, piece.size(), std::move(up)};
      offset += piece.size();
      ++shard;
    }
  }
  const auto codec = [&](const char* key) {
    return CutCodec(options_, options_.text(key), options_.real("pipeline.density"));
  };
  context_.emplace(StageContext{static_cast<std::uint64_t>(options_.integer("run.seed")),
                                smallest_micro_batch(model), blocks, std::move(stage), std::move(source),
                                std::move(optimizer), codec("pipeline.compression"),
                                codec("pipeline.gradient_compression"), virtual_time_});
  send_ready();
}

void StageNode::send_ready() {
  std::size_t state = 0;
  for (const std::span<float> part : spans_of_vector(StageVector::state)) state += part.size();
  inbox_.send(inbox_.plan.leader(), control_message(StageReady{state}));
}

std::vector<std::span<float>> StageNode::spans_of_vector(StageVector vector) {
  if (vector == StageVector::values) return {context_->stage->values()};
  std::vector<std::span<float>> parts;
  if (keeps_optimizer_) {
    for (const Floats moment : context_->optimizer->moments()) parts.push_back(moment.host());
    parts.emplace_back(&optimizer_steps_, 1);
  }
  parts.emplace_back(residual_);
  return parts;
}

void StageNode::copy_floats(const StageMessage& command) {
  const auto [puts, vector, offset, size] = std::get<CopyStageVector>(command.control);
  if (vector > StageVector::state || size > kChunkFloats)
    reject_message(inbox_.plan, command, "an invalid range of floats");
  FloatBuffer chunk(size);
  if (puts &&
      (!inbox_.has(Subject::floats) || !unpack(inbox_.take(Subject::floats).content, std::span(chunk))))
    reject_message(inbox_.plan, command, "a command without its " + std::to_string(size) + " floats");
  std::span<float> left = chunk;
  std::size_t skipped = offset;
  for (std::span<float> part : spans_of_vector(vector)) {
    const std::size_t begin = std::min(skipped, part.size());
    skipped -= begin;
    part = part.subspan(begin, std::min(left.size(), part.size() - begin));
    std::ranges::copy(puts ? left.first(part.size()) : part, puts ? part.begin() : left.begin());
    left = left.subspan(part.size());
  }
  if (!left.empty()) reject_message(inbox_.plan, command, "a range beyond its floats");
  if (puts) return send_ready();
  inbox_.send(inbox_.plan.leader(),
              {.subject = Subject::floats, .content = as_they_are(SharedFloats::of(std::move(chunk)))});
}

void StageNode::predict(const StageMessage& command) {
  const PipelinePlan& plan = inbox_.plan;
  ModelStage& stage = *context_->stage;
  if (command.samples < 1 || command.samples > kLargestMicroBatch)
    reject_message(plan, command, "too many examples");
  const std::size_t size = static_cast<std::size_t>(command.samples) * floats_in_shape(stage.shape().input);
  std::vector<float> floats;
  std::vector<std::int64_t> tokens;
  const bool has_tokens = command.subject == Subject::tokens;
  if (!(has_tokens ? unpack_resizing(command.content, tokens) : unpack_resizing(command.content, floats)) ||
      floats.size() + tokens.size() != size)
    reject_message(plan, command, "examples of another size");
  const bool is_last = plan.is_last(inbox_.self);
  inbox_.send(is_last ? plan.leader() : inbox_.self + 1,
              {.subject = is_last ? Subject::floats : Subject::features,
               .samples = command.samples,
               .content = pack(stage.evaluate({command.samples, floats, tokens}))});
}

void StageNode::begin_round(const StageMessage& command) {
  const auto& train = std::get<TrainStage>(command.control);
  if (train.steps < 0 || train.rate_round < 0)
    reject_message(inbox_.plan, command, "negative steps or rounds");
  round_ = command.round;
  rate_round_ = std::max<Round>(1, train.rate_round);
  ClientOptimizer& optimizer = *context_->optimizer;
  if (keeps_optimizer_) {
    if (!(optimizer_steps_ >= 0 && optimizer_steps_ < 1e18F))
      reject_message(inbox_.plan, command, "an invalid state");
    optimizer.set_steps(static_cast<std::int64_t>(optimizer_steps_));
  } else {
    optimizer.reset();
  }
  if (!rates_.is_constant()) optimizer.set_rate(rates_.at(rate_round_));
  command_ = command;
  for (const auto& entry : pieces_) awaited_.insert(entry.first);
  receive_weights();
}

void StageNode::send_update() {
  std::ranges::transform(context_->stage->values(), received_, received_.begin(), std::minus<>());
  const SharedFloats change = SharedFloats::of(std::move(received_));
  Rng rng(context_->seed, Purpose::compression, static_cast<std::uint64_t>(inbox_.self),
          static_cast<std::uint64_t>(round_));
  std::span<float> residual = residual_;
  for (const auto& [shard, piece] : pieces_) {
    StageMessage update{.subject = Subject::update, .round = round_};
    if (piece.up) {
      const std::size_t state = piece.up->state_floats();
      update.content = piece.up->compress({change.owner, change.values.subspan(piece.offset, piece.size)},
                                          residual.first(state), {rate_round_}, rng);
      residual = residual.subspan(state);
    }
    inbox_.send(shard, std::move(update));
  }
}

void StageNode::end_round() {
  StageMessage report = control_message(work_->report(), round_);
  optimizer_steps_ = static_cast<float>(context_->optimizer->steps());
  if (inbox_.plan.has_server) send_update();
  inbox_.send(inbox_.plan.leader(), std::move(report));
  work_.reset();
}

}  // namespace gossamer
