#pragma once

#include <memory>
#include <span>
#include <vector>

#include "compression/compressor.h"
#include "pipeline/messages.h"

namespace gossamer {

// Returns the options for a server that gets uncompressed updates, since stages compress their own pieces.
Options without_update_compression(Options options);

// Returns the piece of this stage that each shard holds; some may be empty. A stage has its tensors in the
// model's order, so its weights are these pieces concatenated.
std::vector<ParameterLayout> stage_pieces_by_shard(const ModelOutline& model, BlockRange stage,
                                                   std::int64_t shards);

// Translates between a shard's range, or a single server's model, and the stages' pieces of it.
class ServedRange {
 public:
  // `range` must include the values of its frozen tensors.
  ServedRange(const Options& options, const ModelOutline& model, std::span<const BlockRange> stages,
              std::size_t shard, const ParameterLayout& range);

  // Splits a model that the server has encoded into each stage's floats.
  std::vector<Compressed> split(const Compressed& model) const;
  // Joins the stages' compressed pieces into one uncompressed update. Throws RunError if one is invalid.
  CompressedUpdate join(const UpdateInfo& info, std::span<const Compressed> updates) const;

 private:
  struct Piece {
    std::size_t floats;
    ModelPartMap map;
    std::unique_ptr<Compressor> up;  // decodes the stage's update; null if the piece is empty
  };

  PipelinePlan plan_;
  std::size_t floats_;
  std::unique_ptr<Compressor> models_, updates_;
  std::vector<Piece> pieces_;  // by stage
};

}  // namespace gossamer
