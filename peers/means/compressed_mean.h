#pragma once

#include <memory>
#include <span>
#include <variant>

#include "comms/collectives/message_exchange.h"
#include "comms/topologies/topology.h"
#include "compression/compressor.h"

namespace gossamer {

// How updates are averaged that travel compressed among peers (compression.all_reduce).
enum class MeanForm {
  gather,  // every rank compresses its update once; all get all, and add them in the order of the ranks
  reduce_scatter,  // along a ring: each chunk's mean so far is compressed again at every hop, and once
                   // complete
  shared_scaler,   // TernGrad: sums of whole numbers, in units that all have agreed on
  stripes,         // each rank owns a stripe: it gets all ranks' messages for it, and compresses their sum
  shared_factors,  // PowerSGD: two sums of floats, one for each factor
  plain,           // a sum of floats, after any momentum correction
};
const char* name_of(MeanForm form) noexcept;

// One peer's part of the weighted mean of updates that travel as compression.up says; every rank ends with
// the same bits. Arithmetic only; a MessageExchange, or exchange_in_process(), moves the bytes.
class CompressedMean : public MessageHandler {
 public:
  virtual const Routes& routes() const noexcept = 0;
  // The vector belongs to the mean until finish(), and takes part in it with the weight, which is not
  // negative; the context's round names its random bits. Throws RunError where a value is NaN or infinite,
  // with the name of its tensor, if not later when it is sent.
  virtual void begin(std::span<float> vector, float weight, MessageContext context) = 0;
  // When all messages have been taken: the vector is the mean; zeros where all weights are.
  virtual Result<std::monostate> finish() = 0;

  // What compression has left out so far, which the next mean takes up; and back again: nothing, as a run
  // begins, or as much as another such mean has left out. Otherwise `malformed`.
  std::span<const float> left_out() const noexcept { return leftovers_; }
  virtual Result<std::monostate> restore(std::span<const float> left_out);
  // The parts of the vector to which left_out() belongs.
  virtual std::vector<StatePiece> pieces() const { return {}; }

 protected:
  // So many floats are left over from one mean to the next, zeros before the first.
  void keep_leftovers(std::size_t floats) { leftovers_.assign(floats, 0.0F); }
  std::span<float> leftovers() noexcept { return leftovers_; }

 private:
  FloatBuffer leftovers_;
};

// The form that compression.all_reduce names, or that its rule chooses (docs/compression.md).
// Throws ConfigError where that is impossible.
MeanForm form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                 const Topology& topology, int world_size);

// The same, but gather in place of a form that so many ranks cannot take.
MeanForm possible_form_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                          const Topology& topology, int world_size);

// Of vectors of this layout. Throws std::logic_error where the topology is no all-reduce, ConfigError like
// form_of_compressed_mean().
std::unique_ptr<CompressedMean> make_compressed_mean(const Options& options, const ParameterLayout& layout,
                                                     const Topology& topology, Rank self, int world_size);
std::unique_ptr<CompressedMean> make_compressed_mean(const Options& options, const ParameterLayout& layout,
                                                     const Topology& topology, Rank self, int world_size,
                                                     MeanForm form);

// The form that a mean takes, and what all ranks together send in one, with prefixes. Throws like
// form_of_compressed_mean().
struct CompressedMeanCost {
  MeanForm form = MeanForm::gather;
  std::size_t bytes = 0;
  bool known = true;  // otherwise at most so many
};
CompressedMeanCost cost_of_compressed_mean(const Options& options, const ParameterLayout& layout,
                                           const Topology& topology, int world_size);

// The same in this form, with an estimate for messages whose length depends on their values.
std::size_t expected_bytes_of_mean(const Options& options, const ParameterLayout& layout,
                                   const Topology& topology, int world_size, MeanForm form);
RoutedMessages messages_of_mean(const Options& options, const ParameterLayout& layout,
                                const Topology& topology, int world_size, MeanForm form);

// Along which its messages go; for stripes, as if each rank owned one.
Routes routes_of_compressed_mean(const Topology& topology, Rank self, int world_size, MeanForm form);

}  // namespace gossamer
