#include "engine/c/called_stages.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "core/error.h"
#include "core/run_folder.h"
#include "core/text/printable.h"
#include "engine/c/calls.h"
#include "engine/c/tensors.h"
#include "engine/tensors/tensor_file.h"
#include "models/stages/gathered_weights.h"
#include "models/stages/weight_stash.h"
#include "pipeline/no_gradient.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

constexpr ClientId kNoPipeline = -1;
constexpr std::int64_t kMostPerExample = std::int64_t{1} << 31U;

std::int64_t checked_count_per_example(std::int64_t count, const char* name) {
  if (count < 1 || count > kMostPerExample)
    throw wrong_call_error(std::string(name) + " = " + std::to_string(count) + "; expected 1 to 2^31");
  return count;
}

ModelOutline outline_of_stages(const gossamer_stages& model) {
  ModelOutline outline{"the list of stages", {checked_count_per_example(model.inputs, "inputs")}, {}};
  std::set<std::string> names;
  bool is_trained = false;
  for (const gossamer_stage& stage : checked_span(model.stages, model.stage_count, "stages")) {
    BlockOutline block{
        std::to_string(outline.blocks.size()), {}, {checked_count_per_example(stage.outputs, "outputs")}};
    for (const gossamer_tensor& tensor : checked_span(stage.tensors, stage.tensor_count, "tensors")) {
      const TensorSpec spec = declared_tensor(tensor);
      const auto refuse_unless = [&](bool holds, const char* expected) {
        if (!holds) throw CallError(GOSSAMER_ERROR_TENSOR, "tensor " + spec.name + ": expected " + expected);
      };
      refuse_unless(spec.type == TensorType::f32, "32-bit floats in a stage");
      refuse_unless(block.tensors.empty() || block.tensors.back().role <= spec.role,
                    "the order of the roles");
      refuse_unless(names.insert(spec.name).second, "each name once");
      refuse_unless(!spec.name.empty() && printable(spec.name) == spec.name && spec.name != "__metadata__",
                    "a name of printable UTF-8 that a model file can have");
      is_trained = is_trained || (spec.role == TensorRole::parameter && spec.size > 0);
      block.tensors.push_back(spec);
    }
    outline.blocks.push_back(std::move(block));
  }
  if (outline.blocks.size() < 2) throw wrong_call_error("a pipeline has at least 2 stages");
  if (!is_trained)
    throw CallError(GOSSAMER_ERROR_TENSOR, "the model has nothing to train; expected a parameter");
  return outline;
}

// Buffers for the examples that the caller's function gathers.
class GatheredExamples {
 public:
  GatheredExamples(const CallbackPipelineHost& host, const gossamer_stages& model)
      : host_(host), model_(model) {}

  LabelledInput gather(ClientId pipeline, std::span<const std::int64_t> indices, Rng& draws) {
    const std::size_t inputs = indices.size() * static_cast<std::size_t>(model_.inputs);
    tokens_.resize(model_.reads_tokens != 0 ? inputs : 0);
    floats_.resize(inputs - tokens_.size());
    labels_.resize(indices.size() * static_cast<std::size_t>(model_.labels));
    gossamer_stage_call call{};
    call.task = GOSSAMER_STAGE_GATHER;
    call.pipeline = pipeline;
    call.seed = draws.bits64();
    call.examples = std::ssize(indices);
    call.indices = indices.data();
    call.output = tokens_.empty() ? static_cast<void*>(floats_.data()) : tokens_.data();
    call.labels = labels_.data();
    host_.call(call);
    return {{call.examples, floats_, tokens_}, labels_};
  }

 private:
  const CallbackPipelineHost& host_;
  const gossamer_stages& model_;
  FloatBuffer floats_;
  std::vector<std::int64_t> tokens_, labels_;
};

// Draws the same batches as Minibatches, but without libtorch.
class CallbackBatchSource final : public BatchSource {
 public:
  CallbackBatchSource(const Options& options, GatheredExamples room, ClientId pipeline, std::int64_t examples,
                      std::int64_t smallest)
      : options_(options),
        room_(std::move(room)),
        pipeline_(pipeline),
        smallest_(smallest),
        order_(static_cast<std::size_t>(examples)) {}

  std::int64_t examples() const override { return std::ssize(order_); }

  std::vector<std::int64_t> begin(Round round, std::int64_t steps) override {
    const std::int64_t wanted = options_.integer("client.batch_size");
    const std::int64_t size = wanted == 0 ? examples() : std::min(wanted, examples());
    std::vector<std::int64_t> epoch(static_cast<std::size_t>(examples() / size), size);
    if (examples() % size >= smallest_) epoch.push_back(0);
    epoch.back() += examples() % size;
    std::iota(order_.begin(), order_.end(), 0);
    position_ = 0;
    const auto stream = [&](Purpose purpose) {
      return Rng(static_cast<std::uint64_t>(options_.integer("run.seed")), purpose,
                 static_cast<std::uint64_t>(pipeline_), static_cast<std::uint64_t>(round));
    };
    augmentation_ = stream(Purpose::augmentation);
    rng_ = epoch.size() > 1 ? std::optional(stream(Purpose::shuffle)) : std::nullopt;
    if (steps == 0) steps = options_.integer("client.local_steps");
    if (steps == 0) steps = options_.integer("client.local_epochs") * std::ssize(epoch);
    std::vector<std::int64_t> sizes(static_cast<std::size_t>(steps));
    for (std::size_t step = 0; step < sizes.size(); ++step) sizes[step] = epoch[step % epoch.size()];
    return sizes;
  }

  LabelledInput next(std::int64_t examples) override {
    const std::size_t first = position_ % order_.size();
    position_ = first + static_cast<std::size_t>(examples);
    for (std::size_t i = first; rng_ && i < position_; ++i)
      std::swap(order_[i], order_[i + rng_->below(order_.size() - i)]);
    return room_.gather(pipeline_, std::span(order_).subspan(first, position_ - first), augmentation_);
  }

 private:
  const Options& options_;
  GatheredExamples room_;
  ClientId pipeline_;
  std::int64_t smallest_;
  std::vector<std::int64_t> order_;
  std::size_t position_ = 0;
  std::optional<Rng> rng_;  // not set if an epoch is one batch
  Rng augmentation_{0, Purpose::augmentation};
};

class CallbackStage final : public ModelStage {
 public:
  CallbackStage(const CallbackPipelineHost& host, const gossamer_stages& model, ClientId pipeline,
                std::size_t index, std::uint64_t seed)
      : host_(host),
        model_(model),
        pipeline_(pipeline),
        index_(index),
        shape_(shape_of_stage(host.outline(), {index, index + 1})),
        layout_(std::make_shared<const ParameterLayout>(host.outline().tensors({index, index + 1}))) {
    gossamer_stage_call open = make_stage_call(GOSSAMER_STAGE_OPEN);
    open.seed = Rng(seed, Purpose::model_init, index).bits64();
    open = host_.call(open);
    if (layout_->size() > 0) values_ = {not_null(open.values, "values"), layout_->size()};
    if (const std::size_t trained = layout_->parameter_count(); trained > 0)
      gradient_ = {not_null(open.gradient, "gradient"), trained};
    std::ranges::fill(gradient_, kNoGradient);
  }

  const StageShape& shape() const override { return shape_; }
  const std::shared_ptr<const ParameterLayout>& layout() const override { return layout_; }
  std::span<float> values() override { return values_; }
  std::span<float> gradient() override { return gradient_; }
  void clear_gradient() override { std::ranges::fill(gradient_, kNoGradient); }
  void set_randomness(const Rng& rng) override { rng_ = rng; }
  void set_class_weights(const std::vector<float>&) override {
    throw std::logic_error("the caller's loss has no class weights");
  }

  std::span<const float> forward(const MicroBatch& batch, const StageInput& input) override {
    if (passes_.contains(batch.id)) throw std::invalid_argument("a micro-batch went forward twice");
    PendingPass pass{input.examples};
    if (batch.stash_version)
      pass.weights = stash_.copy(*batch.stash_version, values_.first(gradient_.size()));
    gossamer_stage_call call = make_stage_call(GOSSAMER_STAGE_FORWARD, batch.id);
    call.seed = Rng(rng_.bits64(), Purpose::dropout, index_).bits64();
    const std::span<const float> output = call_with_input(call, input);
    passes_.emplace(batch.id, std::move(pass));
    return output;
  }

  float loss(std::uint64_t id, std::span<const std::int64_t> labels, float share) override {
    gossamer_stage_call call = make_stage_call(GOSSAMER_STAGE_LOSS, id);
    call.examples = passes_.at(id).examples;
    require_size(labels.size(), call.examples * model_.labels);
    call.labels = const_cast<std::int64_t*>(labels.data());
    call.share = share;
    return static_cast<float>(host_.call(call).loss);
  }

  std::span<const float> backward(std::uint64_t id, std::span<const float> of_output) override {
    const PendingPass pass = std::move(passes_.at(id));
    passes_.erase(id);
    require_size(of_output.size(), shape_.is_last ? 0 : pass.examples * shape_.output.front());
    result_.resize(shape_.is_first ? 0 : static_cast<std::size_t>(pass.examples * shape_.input.front()));
    gossamer_stage_call call = make_stage_call(GOSSAMER_STAGE_BACKWARD, id);
    call.examples = pass.examples;
    call.input = shape_.is_last ? nullptr : of_output.data();
    call.output = shape_.is_first ? nullptr : result_.data();
    const StashedPass stashed(values_, pass.weights.get());
    host_.call(call);
    return result_;
  }

  void abandon() override { passes_.clear(); }
  std::span<const float> evaluate(const StageInput& input) override {
    return call_with_input(make_stage_call(GOSSAMER_STAGE_PREDICT), input);
  }

 private:
  struct PendingPass {
    std::int64_t examples;
    std::shared_ptr<FloatBuffer> weights{};  // set if the weights are stashed
  };

  static void require_size(std::size_t size, std::int64_t expected) {
    if (std::cmp_not_equal(size, expected)) throw std::invalid_argument("a micro-batch of another size");
  }

  gossamer_stage_call make_stage_call(gossamer_stage_task task, std::uint64_t id = 0) const {
    gossamer_stage_call call{};
    call.task = task;
    call.pipeline = pipeline_;
    call.stage = static_cast<std::int64_t>(index_);
    call.micro_batch = id;
    return call;
  }

  std::span<const float> call_with_input(gossamer_stage_call call, const StageInput& input) {
    const bool has_tokens = shape_.is_first && model_.reads_tokens != 0;
    require_size(has_tokens ? input.tokens.size() : input.floats.size(),
                 input.examples * shape_.input.front());
    result_.resize(static_cast<std::size_t>(input.examples * shape_.output.front()));
    call.examples = input.examples;
    call.input = has_tokens ? static_cast<const void*>(input.tokens.data()) : input.floats.data();
    call.output = result_.data();
    host_.call(call);
    return result_;
  }

  const CallbackPipelineHost& host_;
  const gossamer_stages& model_;
  ClientId pipeline_;
  std::size_t index_;
  StageShape shape_;
  std::shared_ptr<const ParameterLayout> layout_;
  std::span<float> values_, gradient_;
  Rng rng_{0, Purpose::dropout};
  std::map<std::uint64_t, PendingPass> passes_;
  WeightStash stash_;
  FloatBuffer result_;
};

}  // namespace

CallbackPipelineHost::CallbackPipelineHost(const gossamer_stages& model, const Options& options)
    : model_(model), options_(options), outline_(outline_of_stages(model)) {
  not_null(model.function, "function");
  checked_count_per_example(model.labels, "labels");
  if (model.pipelines == 0 || model.test_examples < 0)
    throw wrong_call_error("expected the examples of at least one pipeline, and 0 or more test examples");
  for (const std::int64_t examples : checked_span(model.examples, model.pipelines, "examples"))
    checked_count_per_example(examples, "examples");
}

gossamer_stage_call CallbackPipelineHost::call(gossamer_stage_call call) const {
  if (model_.function(model_.context, &call) != 0)
    throw RunError(call.text != nullptr ? call.text : "the function of the stages has failed");
  return call;
}

std::unique_ptr<ModelStage> CallbackPipelineHost::make_stage(ClientId pipeline, BlockRange blocks) {
  if (blocks.end != blocks.first + 1) throw RunError("the run has other stages than this list");
  return std::make_unique<CallbackStage>(*this, model_, pipeline, blocks.first,
                                         static_cast<std::uint64_t>(options_.integer("run.seed")));
}

std::unique_ptr<BatchSource> CallbackPipelineHost::make_source(ClientId pipeline) {
  return std::make_unique<CallbackBatchSource>(options_, GatheredExamples(*this, model_), pipeline,
                                               model_.examples[model_.pipelines == 1 ? 0 : pipeline],
                                               smallest_micro_batch(outline_));
}

Evaluation CallbackPipelineHost::evaluate(const Predict& predict) {
  constexpr std::int64_t kAtOnce = 128;
  GatheredExamples room(*this, model_);
  Rng draws(0, Purpose::augmentation);
  Evaluation sums;
  std::vector<std::int64_t> indices;
  for (; sums.count < model_.test_examples; sums.count += std::ssize(indices)) {
    indices.resize(static_cast<std::size_t>(std::min(kAtOnce, model_.test_examples - sums.count)));
    std::iota(indices.begin(), indices.end(), sums.count);
    const LabelledInput batch = room.gather(kNoPipeline, indices, draws);
    const FloatBuffer outputs = predict(batch.input);
    gossamer_stage_call score{};
    score.task = GOSSAMER_STAGE_SCORE;
    score.examples = batch.input.examples;
    score.input = outputs.data();
    score.labels = const_cast<std::int64_t*>(batch.labels.data());
    score = call(score);
    sums.loss_sum += score.loss * static_cast<double>(indices.size());
    sums.has_accuracy = sums.has_accuracy && !std::isnan(score.accuracy);
    sums.correct =
        sums.has_accuracy ? sums.correct + score.accuracy * static_cast<double>(indices.size()) : 0;
  }
  return sums;
}

std::string CallbackPipelineHost::save(const GatherWeights& gather, const std::filesystem::path& path) {
  GatheredWeights weights(outline_, path);
  gather(std::bind_front(&GatheredWeights::write, &weights));
  write_tensor_file(RunFolder::described(path), weights.layout(), weights.values());
  return sha256(weights.values());
}

std::shared_ptr<const Parameters> CallbackPipelineHost::initial_whole_model() {
  const ParameterLayout whole(outline_.tensors(outline_.whole()));
  FloatBuffer values(whole.size());
  for (std::size_t index = 0; index < outline_.blocks.size(); ++index) {
    ModelStage& stage = *own_.emplace_back(make_stage(kNoPipeline, {index, index + 1}));
    ModelPartMap(*stage.layout(), whole).copy_to_whole(stage.values(), values);
  }
  return make_parameters(whole, std::move(values));
}

Evaluation CallbackPipelineHost::evaluate_whole_model(const Parameters& model) {
  for (const auto& stage : own_)
    ModelPartMap(*stage->layout(), *model.layout).copy_to_part(model.values, stage->values());
  return evaluate([&](StageInput input) {
    for (const auto& stage : own_) input = {input.examples, stage->evaluate(input)};
    return FloatBuffer(input.floats.begin(), input.floats.end());
  });
}

}  // namespace gossamer
