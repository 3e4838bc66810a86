#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <variant>

#include "compression/compressor.h"
#include "peers/peer_model.h"

namespace gossamer {

// Pairwise gossip of compressed differences, without common rounds. Both ends of an edge keep the same
// reference h. Each sends q = Q(x - h), moves its model by (q_other - q_own) / 2, and moves h by
// (q_other + q_own) / 2. So the sum of the models is conserved, and exchanges that cross commute. This holds
// one peer's references, one per neighbour. Not thread-safe.
class EdgeReferences {
 public:
  // Starts every reference at `first`. The last `statistics` floats are sent as values, since a difference to
  // a reference that the other end has moved could make a variance negative.
  EdgeReferences(std::span<const float> first, std::size_t statistics);

  std::span<const float> reference_for(ClientId other) const;
  // Returns x - h: the model minus the reference shared with `other`.
  SharedFloats difference(ClientId other, const PeerModel& model) const;
  // Applies both ends' messages to the model and the reference. A malformed message changes nothing.
  Result<std::monostate> exchange(ClientId other, const Compressed& own, const Compressed& theirs,
                                  const Compressor& method, PeerModel& model);
  // Writes the mean reference, without the statistics, of the last two neighbours that this peer exchanged
  // with. On a dense graph, the other references are many rounds old. Requires an earlier exchange.
  void write_mean_of_last_two(std::span<float> mean, const std::set<ClientId>& lost) const;

 private:
  FloatBuffer first_;  // the initial reference; no reference holds the statistics
  std::map<ClientId, FloatBuffer> moved_;
  std::optional<ClientId> latest_, previous_;
};

}  // namespace gossamer
