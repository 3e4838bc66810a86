#pragma once

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "core/shard_plan.h"
#include "peers/means/compressed_mean.h"

namespace gossamer {

// A mean of compressed updates, which are either gathered, or recompressed at every hop of the routes. A
// chunk's residual stays with the rank that compressed it, for the next mean.
class PayloadMean final : public CompressedMean {
 public:
  PayloadMean(const Options& options, const ParameterLayout& layout, const Topology& topology, Rank self,
              int world_size, bool reduce_scatter)
      : PayloadMean(options, layout, topology, self, world_size,
                    reduce_scatter ? MeanForm::reduce_scatter : MeanForm::gather) {}
  // `form` must be gather, reduce_scatter or stripes.
  PayloadMean(const Options& options, const ParameterLayout& layout, const Topology& topology, Rank self,
              int world_size, MeanForm form);
  // Another rank's mean, which shares the compressors of `unused`; both must stay on one thread.
  PayloadMean(const PayloadMean& unused, const ParameterLayout& layout, const Topology& topology, Rank self);

  const Routes& routes() const noexcept override { return routes_; }
  void begin(std::span<float> vector, float weight, MessageContext context) override;
  std::size_t most_bytes() const noexcept override { return most_bytes_; }
  SharedBytes outgoing(std::size_t stage, const Send& send) override;
  Result<std::monostate> take(std::size_t stage, const Receive& receive, SharedBytes message) override;
  Result<std::monostate> finish() override;
  void treat_residual_as_gathered() override;
  std::vector<StatePiece> pieces() const override;

 private:
  struct Chunk {
    std::shared_ptr<Compressor> compressor;
    std::size_t begin = 0, size = 0;  // the chunk's range in the vector
    std::size_t state = 0;            // the offset of the chunk's residual in leftovers()
    float weight = 0;                 // the weight of the chunk's partial mean
    bool was_gathered = false;        // the residual comes from this rank's update, not from a partial mean
  };
  struct Content {
    float weight = 0;
    Compressed content;
  };

  bool is_reduce_scatter() const noexcept { return reducing_stages_ > 0; }
  Routes own_routes(const ParameterLayout& layout, const Topology& topology) const;
  SharedBytes encode(Chunk& chunk);
  Result<std::monostate> decode_complete(const Chunk& chunk, const Compressed& content) const;
  static Result<Content> decode(const Chunk& chunk, const SharedBytes& message);
  std::span<float> values_of(const Chunk& chunk) const { return vector_.subspan(chunk.begin, chunk.size); }

  Rank self_;
  MeanForm form_;
  std::uint64_t seed_;
  std::vector<Chunk> chunks_;  // a single chunk if the form is gather
  Routes routes_;
  std::size_t reducing_stages_ = 0;  // the first stages, in which chunks are partial means
  // The factor by which a stripe's mean is scaled up to a sum before compression, so that its owner's
  // residual has the same scale as the other residuals.
  float summands_ = 1;
  std::size_t most_bytes_ = 0;

  std::span<float> vector_;
  float own_weight_ = 0;
  MessageContext context_;
  std::optional<Rng> rng_;
  std::vector<SharedBytes> messages_;  // gather: one per rank; reduce_scatter: one per complete chunk
};

// Returns the chunks that a PayloadMean of this form compresses.
std::vector<ParameterLayout> chunk_layouts(const Options& options, const ParameterLayout& layout,
                                           const Topology& topology, int world_size, MeanForm form);
// Returns whether partial means may be recompressed, and the layout can be cut into `chunks` chunks.
bool can_recompress_chunks(const Options& options, const ParameterLayout& layout, int chunks);
// Returns the cost of a PayloadMean. `form` must be gather, reduce_scatter or stripes.
CompressedMeanCost payload_mean_cost(const Options& options, const ParameterLayout& layout,
                                     const Topology& topology, int world_size, MeanForm form);

}  // namespace gossamer
