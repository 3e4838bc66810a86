#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "compression/compressor.h"
#include "core/registry.h"
#include "server/aggregators/update_ranges.h"

namespace gossamer {

// What an aggregator needs of the rest of the configuration, and what it promises.
struct AggregatorTraits {
  // Each float of the result follows from the same float of what goes in: shards of a server work on ranges.
  bool elementwise = false;
  bool linear = false;  // a weighted mean: peers can sum it, and noise for a sum fits it
  // It compares the updates of a round with each other: they change the model together, and each counts once.
  bool whole_rounds = false;
  std::int64_t fewest_updates = 1;  // of a round, for what it promises
};

// Turns updates into one pseudo-gradient: begin(), accumulate() for each update, finish(). In lockstep it is
// fed in client order, never in order of arrival, so that a sum does not depend on the network.
class Aggregator {
 public:
  virtual ~Aggregator() = default;
  virtual AggregatorTraits traits() const noexcept = 0;
  virtual void begin(std::size_t size) = 0;  // floats an update has
  // Decodes and takes in one update with the given weight (> 0). A malformed one changes nothing.
  virtual Result<std::monostate> accumulate(const Compressed& update, double weight,
                                            const Compressor& compressor) = 0;
  // The same for an update that is decoded already; begin()'s size of floats.
  virtual void accumulate(std::span<const float> update, double weight) = 0;
  // The same for an update that is not in memory as floats. A copy of `update` stays valid.
  virtual void accumulate_ranges(const UpdateRanges& update, double weight) {
    FloatBuffer values(update.size);
    update.read(0, values);
    accumulate(values, weight);
  }
  // Requires at least one accumulated update; writes begin()'s size of floats. The next call is begin(). A
  // mean divides by the sum of the weights, or by `denominator`.
  virtual void finish(std::span<float> pseudo_gradient, std::optional<double> denominator) = 0;
  // The same, for begin()'s size. An aggregator may hand over its own memory.
  virtual FloatBuffer take_result(std::size_t size, std::optional<double> denominator) {
    FloatBuffer result(size);
    finish(result, denominator);
    return result;
  }
  // The floats that it keeps from round to round, for checkpoints: empty, or as many as an update has. Null
  // if it keeps none. An elementwise aggregator keeps none, since shards would not save them.
  virtual FloatBuffer* state() noexcept { return nullptr; }
};

// `server.aggregator`.
const Registry<Aggregator>& aggregators();
// The same, behind server.neighbour_mixing.
std::unique_ptr<Aggregator> make_aggregator(const Options& options);

}  // namespace gossamer
