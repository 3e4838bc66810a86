#include "pipeline/plan.h"

#include <algorithm>
#include <functional>
#include <map>
#include <numeric>
#include <string_view>

#include "core/settings/run_kind.h"
#include "pipeline/cut_codec.h"

namespace gossamer {
namespace {

Schedule schedule_named(const std::string& name) {
  if (name == "gpipe") return Schedule::gpipe;
  return name == "1f1b" ? Schedule::one_f_one_b : Schedule::pipedream;
}

}  // namespace

MethodGroup schedule_descriptions() {
  return {
      "pipeline_schedules",
      "pipeline.schedule",
      "1f1b",
      "the order of each stage's forward and backward passes",
      {{"gpipe",
        "all forward passes of a batch, then all backward passes",
        "Huang et al.: GPipe: efficient training of giant neural networks using pipeline parallelism, 2019",
        {}},
       {"1f1b",
        "forward and backward passes in turns, with gpipe's result in less memory",
        "Narayanan, Phanishayee, Shi, Chen, Zaharia: Memory-efficient pipeline-parallel DNN training, 2021",
        {}},
       {"pipedream",
        "whole batches in turns, without a flush, on stashed weights",
        "Narayanan et al.: PipeDream: generalized pipeline parallelism for DNN training, 2019",
        {}}},
      true};
}

void add_pipeline_options(OptionSchema& schema) {
  schema.add(integer_option("pipeline.stages", 1,
                            "number of pipeline stages, each with its own process or virtual device; "
                            "data.clients is then the number of pipelines")
                 .at_least(1)
                 .at_most(256)
                 .newer()
                 .in(Mode::pipeline));
  schema.add(text_option("pipeline.cuts", "",
                         "the blocks after which the model is cut, separated by commas; empty: chosen from "
                         "the blocks' times and sizes and the links' rates")
                 .newer()
                 .shared()
                 .in(Mode::pipeline));
  add_methods(schema, schedule_descriptions(), Mode::loop | Mode::pipeline);
  schema.add(integer_option("pipeline.micro_batches", 4, "gpipe and 1f1b: micro-batches per batch")
                 .at_least(1)
                 .at_most(256)
                 .newer()
                 .in(Mode::loop | Mode::pipeline));
  schema.add(text_option("pipeline.compression", "none", "compression of activations between stages")
                 .one_of(cut_compressor_names())
                 .newer()
                 .in(Mode::loop | Mode::pipeline));
  schema.add(text_option("pipeline.gradient_compression", "none",
                         "compression of the activations' gradients between stages")
                 .one_of(cut_compressor_names())
                 .newer()
                 .in(Mode::loop | Mode::pipeline));
  schema.add(real_option("pipeline.density", 0.25, "fraction of the values that top_k sends between stages")
                 .above(0)
                 .at_most(1)
                 .newer()
                 .in(Mode::loop | Mode::pipeline));
}

std::int64_t stage_count(const Options& options) {
  if (options.schema().find("pipeline.stages") == nullptr) return 1;
  const std::string& cuts = options.text("pipeline.cuts");
  return cuts.empty() ? options.integer("pipeline.stages") : std::ranges::count(cuts, ',') + 2;
}

bool is_pipelined(const Options& options) { return stage_count(options) > 1; }

PipelinePlan::PipelinePlan(const Options& options)
    : stages(stage_count(options)),
      pipelines(options.integer("data.clients")),
      shards(options.integer("server.shards")),
      micro_batches(options.integer("pipeline.micro_batches")),
      schedule(schedule_named(options.text("pipeline.schedule"))),
      has_server(has_parameter_server(options)),
      sums_gradients(options.text("algorithm.name") == "sync_sgd"),
      weighs_by_examples(options.text("server.weighting") == "examples"),
      compresses(options.text("pipeline.compression") != "none" ||
                 options.text("pipeline.gradient_compression") != "none") {}

std::vector<Node> PipelinePlan::non_leader_shards() const {
  std::vector<Node> all(static_cast<std::size_t>(shards - 1));
  std::iota(all.begin(), all.end(), leader() + 1);
  return all;
}

std::vector<Node> PipelinePlan::followers() const {
  std::vector<Node> all(static_cast<std::size_t>(nodes() + shards));
  std::iota(all.begin(), all.end(), 0);
  std::erase(all, leader());
  return all;
}

std::vector<Node> PipelinePlan::neighbours(Node node) const {
  if (!is_stage(node)) return {};
  std::vector<Node> others = non_leader_shards();
  if (!is_first(node)) others.push_back(node - 1);
  if (!is_last(node)) others.push_back(node + 1);
  if (has_ring()) others.push_back(ring_next(node));
  return others;
}

std::string PipelinePlan::name_of(Node node) const {
  if (node == leader()) return "the server";
  if (is_non_leader_shard(node)) return "shard " + std::to_string(shard_of(node));
  return "stage " + std::to_string(stage_of(node)) +
         (pipelines > 1 ? " of pipeline " + std::to_string(pipeline_of(node)) : "");
}

std::size_t floats_in_shape(const std::vector<std::int64_t>& shape) {
  return static_cast<std::size_t>(
      std::accumulate(shape.begin(), shape.end(), std::int64_t{1}, std::multiplies<>()));
}

std::int64_t smallest_micro_batch(const ModelOutline& model) {
  const auto is_of_norm = [](const TensorSpec& tensor) { return tensor.name.ends_with("running_var"); };
  return std::ranges::any_of(model.tensors(model.whole()), is_of_norm) ? 2 : 1;
}

std::uint64_t max_pipeline_payload(const Options& options, const ModelOutline& model) {
  constexpr std::uint64_t kSlack = 1 << 23;  // room for state chunks and a round's batch sizes
  std::size_t widest = floats_in_shape(model.input);
  for (const BlockOutline& block : model.blocks) widest = std::max(widest, floats_in_shape(block.output));
  const auto rows =
      static_cast<std::size_t>(PipelinePlan(options).schedule == Schedule::pipedream
                                   ? std::max(kLargestMicroBatch, options.integer("client.batch_size"))
                                   : kLargestMicroBatch);
  // Allow 8 bytes per value, the size of a token or label.
  return 8 * std::max(rows * widest, ParameterLayout(model.tensors(model.whole())).size()) + kSlack;
}

std::shared_ptr<const Parameters> make_parameters(const ParameterLayout& outline, FloatBuffer values) {
  FloatBuffer frozen;
  for (const TensorSpec& tensor : outline.tensors()) {
    const float* const first = values.data() + tensor.offset;
    if (tensor.role == TensorRole::frozen) frozen.insert(frozen.end(), first, first + tensor.size);
  }
  return std::make_shared<const Parameters>(Parameters{
      std::make_shared<const ParameterLayout>(outline.tensors(), std::move(frozen)), std::move(values)});
}

ModelPartMap::ModelPartMap(const ParameterLayout& part, const ParameterLayout& whole) {
  std::map<std::string_view, std::size_t> offsets;
  for (const TensorSpec& tensor : whole.tensors()) offsets.emplace(tensor.name, tensor.offset);
  for (const TensorSpec& tensor : part.tensors())
    slices_.push_back({tensor.offset, offsets.at(tensor.name), tensor.size});
}

void ModelPartMap::copy_to_part(std::span<const float> whole, std::span<float> part) const {
  for (const Slice& slice : slices_)
    std::ranges::copy(whole.subspan(slice.in_model, slice.size), part.subspan(slice.in_stage).begin());
}

void ModelPartMap::copy_to_whole(std::span<const float> part, std::span<float> whole) const {
  for (const Slice& slice : slices_)
    std::ranges::copy(part.subspan(slice.in_stage, slice.size), whole.subspan(slice.in_model).begin());
}

void ModelPartMap::difference(std::span<const float> part, std::span<const float> base,
                              std::span<float> update) const {
  for (const Slice& slice : slices_) {
    for (std::size_t i = 0; i < slice.size; ++i)
      update[slice.in_model + i] = part[slice.in_stage + i] - base[slice.in_model + i];
  }
}

}  // namespace gossamer
