#include "pipeline/served_range.h"

#include <set>
#include <utility>

#include "core/error.h"

namespace gossamer {

Options without_update_compression(Options options) {
  options.set("compression.up", "none");
  return options;
}

std::vector<ParameterLayout> stage_pieces_by_shard(const ModelOutline& model, BlockRange stage,
                                                   std::int64_t shards) {
  if (shards == 1) return {ParameterLayout(model.tensors(stage))};
  std::set<std::string> names;
  for (const TensorSpec& tensor : model.tensors(stage)) names.insert(tensor.name);
  const ShardPlan ranges(ParameterLayout(model.tensors(model.whole())), shards);
  std::vector<ParameterLayout> pieces;
  for (std::size_t shard = 0; shard < ranges.shards(); ++shard) {
    std::vector<TensorSpec> tensors = ranges.layout(shard).tensors();
    std::erase_if(tensors, [&](const TensorSpec& tensor) { return !names.contains(tensor.name); });
    pieces.emplace_back(std::move(tensors));
  }
  return pieces;
}

ServedRange::ServedRange(const Options& options, const ModelOutline& model,
                         std::span<const BlockRange> stages, std::size_t shard, const ParameterLayout& range)
    : plan_(options),
      floats_(range.size()),
      models_(down_compressors().make(options, range)),
      updates_(up_compressors().make(without_update_compression(options), range)) {
  for (const BlockRange stage : stages) {
    const ParameterLayout piece = stage_pieces_by_shard(model, stage, plan_.shards)[shard];
    auto up = piece.size() > 0 ? up_compressors().make(options, piece) : nullptr;
    pieces_.push_back({piece.size(), ModelPartMap(piece, range), std::move(up)});
  }
}

std::vector<Compressed> ServedRange::split(const Compressed& model) const {
  std::optional<SharedFloats> range = models_->in_place(model, floats_);
  if (!range) {
    FloatBuffer values(floats_);
    if (auto read = models_->decompress(model, values); !read)
      throw RunError("the server's model: " + read.fault().reason);
    range = SharedFloats::of(std::move(values));
  }
  std::vector<Compressed> weights;
  for (const Piece& piece : pieces_) {
    FloatBuffer part(piece.floats);
    piece.map.copy_to_part(range->values, part);
    weights.push_back(as_they_are(SharedFloats::of(std::move(part))));
  }
  return weights;
}

CompressedUpdate ServedRange::join(const UpdateInfo& info, std::span<const Compressed> updates) const {
  FloatBuffer range(floats_), part;
  for (std::size_t stage = 0; stage < pieces_.size(); ++stage) {
    const Piece& piece = pieces_[stage];
    if (!piece.up) continue;
    part.resize(piece.floats);
    if (auto read = piece.up->decompress(updates[stage], part); !read)
      reject_message(plan_, {.from = plan_.node(info.client, static_cast<std::int64_t>(stage))},
                     read.fault().reason);
    piece.map.copy_to_whole(part, range);
  }
  Rng unused(0, Purpose::compression);
  return {info, updates_->compress(SharedFloats::of(std::move(range)), {}, {}, unused)};
}

}  // namespace gossamer
