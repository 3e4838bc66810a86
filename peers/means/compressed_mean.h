#pragma once

#include <memory>
#include <span>
#include <variant>

#include "comms/collectives/message_exchange.h"
#include "comms/topologies/topology.h"
#include "compression/compressor.h"

namespace gossamer {

// The ways in which peers average their compressed updates (compression.all_reduce).
enum class MeanForm {
  gather,          // an all-gather: each rank compresses its update once, and all add them in rank order
  reduce_scatter,  // a ring: a chunk's partial mean is recompressed at every hop, and when complete
  shared_scaler,   // TernGrad: integer sums, in units that all ranks have agreed on
  stripes,         // each rank owns a stripe: it gets all ranks' messages for it, and compresses their sum
  shared_factors,  // PowerSGD: two sums of floats, one for each factor
  plain,           // an uncompressed sum of floats, after any momentum correction
};
const char* name_of(MeanForm form) noexcept;

// One peer's part in the weighted mean of updates compressed by compression.up; every rank ends with the same
// bits. Arithmetic only; a MessageExchange, or exchange_in_process(), moves the bytes.
class CompressedMean : public MessageHandler {
 public:
  virtual const Routes& routes() const noexcept = 0;
  // Starts a mean with this rank's vector, borrowed until finish(), and its non-negative weight. The
  // context's round seeds the random bits. A NaN or infinity throws RunError with the tensor's name, here or
  // later when it is sent.
  virtual void begin(std::span<float> vector, float weight, MessageContext context) = 0;
  // Writes the mean into the vector (zeros if all weights are 0). Requires that all messages were taken.
  virtual Result<std::monostate> finish() = 0;

  // Get and set the residual, which the next mean takes up. restore() accepts an empty span, as at the start
  // of a run, or a residual of the same length; anything else is `malformed`.
  std::span<const float> left_out() const noexcept { return leftovers_; }
  Result<std::monostate> restore(std::span<const float> left_out);
  // The restored residual is one of this rank's own vector, so the next mean counts it once in any form.
  virtual void treat_residual_as_gathered() {}
  // Returns the parts of the vector to which the residual, left_out(), belongs.
  virtual std::vector<StatePiece> pieces() const { return {}; }

 protected:
  // Allocates a residual of `floats` zeros, which carries over from one mean to the next.
  void keep_leftovers(std::size_t floats) { leftovers_.assign(floats, 0.0F); }
  std::span<float> leftovers() noexcept { return leftovers_; }

 private:
  FloatBuffer leftovers_;
};

// Returns the form that compression.all_reduce names or chooses (docs/compression.md). Throws ConfigError if
// that form is impossible.
MeanForm form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                 const Topology& topology, int world_size);

// Like form_of_compressed_mean(), but returns gather if the form is impossible with `world_size` ranks.
MeanForm possible_form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                          const Topology& topology, int world_size);

// Creates a compressed mean for vectors of this layout. Throws std::logic_error if the topology is not an
// all-reduce, and ConfigError like form_of_compressed_mean().
std::unique_ptr<CompressedMean> make_compressed_mean(const Options& options, const ParameterLayout& layout,
                                                     const Topology& topology, Rank self, int world_size);
std::unique_ptr<CompressedMean> make_compressed_mean(const Options& options, const ParameterLayout& layout,
                                                     const Topology& topology, Rank self, int world_size,
                                                     MeanForm form);

// The form of a compressed mean, and the bytes that all ranks together send in it, prefixes included.
// cost_of_compressed_mean() throws like form_of_compressed_mean().
struct CompressedMeanCost {
  MeanForm form = MeanForm::gather;
  std::size_t bytes = 0;
  bool known = true;  // false if `bytes` is only an upper bound
};
CompressedMeanCost cost_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                           const Topology& topology, int world_size);

// Returns the bytes that all ranks send in a mean of this form, estimating data-dependent lengths.
std::size_t expected_bytes_of_mean(const Options& options, const ParameterLayout& layout,
                                   const Topology& topology, int world_size, MeanForm form);
RoutedMessages messages_of_mean(const Options& options, const ParameterLayout& layout,
                                const Topology& topology, int world_size, MeanForm form);

// Returns the routes of a mean's messages. For stripes, assumes that each rank owns one.
Routes routes_of_compressed_mean(const Topology& topology, Rank self, int world_size, MeanForm form);

}  // namespace gossamer
