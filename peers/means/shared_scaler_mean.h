#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "core/layout.h"
#include "peers/means/compressed_mean.h"

namespace gossamer {

// TernGrad's mean with a scaler that all workers share (Wen, Xu, Yan, Wu, Wang, Chen, Li: "TernGrad: ternary
// gradients to reduce communication in distributed deep learning", NIPS 2017). All ranks exchange their
// weights and each tensor's clipping bound. Each rank then quantises its share of the mean at random to -1, 0
// or 1 times the largest weighted bound. A ring sums these integers exactly, in as many bits as each partial
// sum needs. Uncompressed tensors go along as floats.
class SharedScalerMean final : public CompressedMean {
 public:
  SharedScalerMean(const Options& options, const ParameterLayout& layout, const Topology& topology, Rank self,
                   int world_size);

  const Routes& routes() const noexcept override { return routes_; }
  void begin(std::span<float> vector, float weight, MessageContext context) override;
  std::size_t most_bytes() const noexcept override;
  SharedBytes outgoing(std::size_t stage, const Send& send) override;
  Result<std::monostate> take(std::size_t stage, const Receive& receive, SharedBytes message) override;
  Result<std::monostate> finish() override;

 private:
  // A chunk's ranges of numbers_ and floats_.
  struct Chunk {
    std::span<std::int16_t> numbers;
    std::span<float> floats;
  };

  bool is_scaler_stage(std::size_t stage) const noexcept { return stage < gather_stages_; }
  Chunk chunk(int number) noexcept;
  // Computes each tensor's unit and draws its ternary numbers. Requires all ranks' weights and bounds.
  void draw_ternary_values();
  SharedBytes encode(int number);
  Result<std::monostate> read_statistic(std::size_t rank, const SharedBytes& message);

  Rank self_;
  std::uint64_t seed_;
  double clip_;
  std::vector<TensorSpec> ternary_, dense_;
  Routes routes_;
  std::size_t gather_stages_;  // the first stages, which gather weights and bounds

  std::span<float> vector_;
  std::uint64_t key_ = 0;                       // the seed of the first tensor's random draws
  std::vector<std::vector<float>> statistics_;  // by rank: its weight, then each ternary tensor's bound
  bool has_drawn_ = false;
  std::vector<float> units_;             // per ternary tensor: the value of the integer 1
  std::vector<std::int16_t> numbers_;    // the integers of all ternary tensors, concatenated
  FloatBuffer floats_;                   // the values of all uncompressed tensors
  std::vector<std::uint32_t> summands_;  // by chunk: how many ranks are summed in it
  std::vector<SharedBytes> complete_;    // by chunk: the message with its complete sum
};

// Returns whether a SharedScalerMean is possible: terngrad without a residual, and not too many ranks.
bool can_share_scalers(const Options& options, const ParameterLayout& layout, int world_size);
CompressedMeanCost shared_scaler_cost(const Options& options, const ParameterLayout& layout,
                                      const Topology& topology, int world_size);

}  // namespace gossamer
