#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "core/options.h"
#include "core/registry.h"
#include "core/types.h"
#include "models/stages/cuts.h"
#include "pipeline/schedule.h"

namespace gossamer {

// The id of one stage of one pipeline: pipeline * stages + stage. The leader has the next id after the last
// stage. It is also shard 0 of a parameter server, and the other ("further") shards follow it.
using Node = ClientId;

MethodGroup schedule_descriptions();
// Adds the settings pipeline.*.
void add_pipeline_options(OptionSchema& schema);
bool is_pipelined(const Options& options);
// Returns the number of stages per pipeline, from pipeline.cuts or pipeline.stages; 1 without either.
std::int64_t stage_count(const Options& options);

// The nodes of a pipeline-parallel run and their roles, from resolved options.
struct PipelinePlan {
  explicit PipelinePlan(const Options& options);

  Node nodes() const noexcept { return pipelines * stages; }
  Node leader() const noexcept { return nodes(); }
  Node node(ClientId pipeline, std::int64_t stage) const noexcept { return pipeline * stages + stage; }
  ClientId pipeline_of(Node node) const noexcept { return node / stages; }
  std::int64_t stage_of(Node node) const noexcept { return node % stages; }
  bool is_first(Node node) const noexcept { return stage_of(node) == 0; }
  bool is_last(Node node) const noexcept { return stage_of(node) + 1 == stages; }
  // These return the same stage of the next, and of the previous pipeline in the ring.
  Node ring_next(Node node) const noexcept { return (node + stages) % nodes(); }
  Node ring_previous(Node node) const noexcept { return (node + nodes() - stages) % nodes(); }
  bool has_ring() const noexcept { return !has_server && pipelines > 1; }
  Node shard_node(std::size_t shard) const noexcept { return leader() + static_cast<Node>(shard); }
  std::size_t shard_of(Node node) const noexcept { return static_cast<std::size_t>(node - leader()); }
  bool is_stage(Node node) const noexcept { return node >= 0 && node < nodes(); }
  bool is_non_leader_shard(Node node) const noexcept { return node > leader() && node < leader() + shards; }
  std::vector<Node> non_leader_shards() const;
  // Returns all nodes but the leader: the stages, then the shards other than 0.
  std::vector<Node> followers() const;
  // Returns the followers to which `node` connects. Shards connect to none; they answer over these links.
  std::vector<Node> neighbours(Node node) const;
  // Returns a name such as "stage 1", "stage 1 of pipeline 0" or "shard 2".
  std::string name_of(Node node) const;

  std::int64_t stages, pipelines, shards, micro_batches;
  Schedule schedule;
  // True if the leader is a parameter server. Otherwise the weights stay in the stages, and no node has all.
  bool has_server;
  bool sums_gradients;  // the ring all-reduces gradients in each step, not weights after each round
  bool weighs_by_examples;
  bool compresses;  // activations or gradients are compressed at the cuts
};

// Returns the number of floats in one example of this shape.
std::size_t floats_in_shape(const std::vector<std::int64_t>& shape);
// Returns 2 for a model with batch norm, else 1.
std::int64_t smallest_micro_batch(const ModelOutline& model);
// Returns the longest payload between the processes of the run.
std::uint64_t max_pipeline_payload(const Options& options, const ModelOutline& model);

// Returns a model with the tensors of `outline`. Its layout takes the frozen ones' values from `values`.
std::shared_ptr<const Parameters> make_parameters(const ParameterLayout& outline, FloatBuffer values);

// Copies tensors between a part of a model and the whole, by their names.
class ModelPartMap {
 public:
  ModelPartMap(const ParameterLayout& part, const ParameterLayout& whole);

  void copy_to_part(std::span<const float> whole, std::span<float> part) const;
  void copy_to_whole(std::span<const float> part, std::span<float> whole) const;
  // Writes part - base into `update`. `base` and `update` are vectors of the whole model.
  void difference(std::span<const float> part, std::span<const float> base, std::span<float> update) const;

 private:
  struct Slice {
    std::size_t in_stage, in_model, size;
  };
  std::vector<Slice> slices_;
};

}  // namespace gossamer
