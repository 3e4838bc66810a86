#pragma once

#include <memory>
#include <optional>
#include <span>
#include <variant>

#include "peers/means/compressed_mean.h"

namespace gossamer {

// One peer's compressed means in a group that changes. Each attempt begins with the residual of the last mean
// that counted. If means are gathered or are sums of floats, the residual comes from the peer's own inputs
// and survives any change of the group. In a reduce-scatter or in stripes it belongs to a rank and a group
// size, and is dropped if those change.
class RepeatableMean {
 public:
  // The references must outlive this object. `self` is the peer's rank in the whole `population`. Throws like
  // form_of_compressed_mean() for that group; smaller groups gather if the chosen form is impossible.
  RepeatableMean(const Options& options, const ParameterLayout& layout, const Topology& topology, Rank self,
                 int population);

  // Returns the mean for a new attempt at this rank and group size, valid until the next call.
  CompressedMean& begin_attempt(Rank self, int world_size);
  // For a run of unknown length: fits a sparsifier's open density to the all-reduces so far, this one
  // included. The density halves as they double. Call it before begin_attempt().
  void let_density_fall(Round round);
  // Keeps the residual of the last attempt, which has counted.
  void commit();

  // Returns the residual for the peer's rank in the whole group, for checkpoints. Empty means zeros.
  std::span<const float> residual() const noexcept;
  Result<std::monostate> restore(std::span<const float> residual);

 private:
  struct GroupPosition {
    MeanForm form = MeanForm::gather;
    Rank self = 0;
    int world_size = 0;

    bool operator==(const GroupPosition&) const = default;
    bool has_residual_of(const GroupPosition& other) const noexcept {
      return *this == other ||
             (form == other.form && form != MeanForm::reduce_scatter && form != MeanForm::stripes);
    }
  };

  const Options& options() const noexcept { return fitted_ ? *fitted_ : options_; }

  const Options& options_;
  std::optional<Options> fitted_;
  std::uint64_t fitted_rounds_ = 0;
  const ParameterLayout& layout_;
  const Topology& topology_;
  const GroupPosition full_place_;
  GroupPosition place_, residual_place_;  // the group positions for which mean_ and residual_ were made
  std::unique_ptr<CompressedMean> mean_;
  bool has_uncommitted_residual_ = false;  // mean_'s residual differs from residual_
  FloatBuffer residual_;
};

}  // namespace gossamer
