#pragma once

#include <map>
#include <memory>
#include <span>
#include <vector>

#include "comms/topologies/gossip.h"
#include "compression/compressor.h"
#include "core/buffers.h"
#include "core/update.h"

namespace gossamer {

class PublicCopies;

// Returns the random generator for a message between two peers; for all neighbours if `to` is `from`.
Rng message_rng(std::uint64_t seed, ClientId from, ClientId to, Round round);

// A peer's own model, and the arithmetic by which updates and other peers' models change it: the same in
// simulation, under MPI and over ZeroMQ. Values returned by share() never change. Malformed content leaves
// the model unchanged. Not thread-safe.
class PeerModel {
 public:
  explicit PeerModel(FloatBuffer values = {}, double weight = 1);

  std::span<const float> values() const noexcept { return *values_; }
  SharedFloats share() const { return {values_, *values_}; }
  double weight() const noexcept { return weight_; }  // GoSGD's omega

  // Adds an update to the model.
  void add(std::span<const float> update);
  // Replaces the model's last floats.
  void set_last(std::span<const float> last);
  void set(std::size_t offset, std::span<const float> part);

  // Averaging by all-reduce: fill() writes weight * update and then the weight into `vector`, which is one
  // float longer. After the peers have summed it, add_mean() adds the quotient to the model.
  static void fill(std::span<const float> update, double weight, std::span<float> vector);
  void add_mean(std::span<const float> sums);

  // Mixes models for D-PSGD and lockstep pairwise averaging: x = sum_j W_ij x_j, in the order of the row.
  // `own` is x_i. A missing or malformed model counts as x_i too, so that W stays doubly stochastic among the
  // remaining peers. Returns the number of malformed models.
  std::size_t mix(std::span<const MixingWeight> row, Rank self, std::span<const float> own,
                  const std::map<ClientId, Compressed>& arrived, const Compressor& down);

  // Mixes models whose differences are sent: x = own + step * sum_j W_ij (copy_j - copy_i), with the copies
  // after `round`. Skips neighbours without a copy, and returns their number.
  std::size_t approach(std::span<const MixingWeight> row, Rank self, std::span<const float> own,
                       const PublicCopies& copies, Round round, double step);

  // Asynchronous pairwise averaging. The asked peer computes (x_j - x_i) / 2, and take() adds it as
  // compressed; the asker's give() subtracts it. The models' sum is conserved whatever happens in between.
  Result<SharedFloats> half_difference(const Compressed& theirs, const Compressor& down) const;
  Result<std::monostate> take(const Compressed& difference, const Compressor& down);
  Result<std::monostate> give(const Compressed& difference, const Compressor& down);

  // GoSGD: halve_weight() returns the weight to send with the model; absorb() averages in a received model.
  double halve_weight() noexcept { return weight_ /= 2; }
  Result<std::monostate> absorb(const Compressed& theirs, double weight, const Compressor& down);

 private:
  FloatBuffer& writable_values();  // returns the values for writing, copied first if they are shared

  std::shared_ptr<FloatBuffer> values_;
  double weight_;
};

}  // namespace gossamer
