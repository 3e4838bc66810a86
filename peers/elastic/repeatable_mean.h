#pragma once

#include <memory>
#include <span>
#include <variant>

#include "peers/means/compressed_mean.h"

namespace gossamer {

// One peer's compressed means in groups that change. Each attempt begins with the residual of the last mean
// that counted. If means are gathered or are sums of floats, the residual is of the peer's own inputs and
// outlives any change of the group. In a reduce-scatter or in stripes it belongs to a place in the group, and
// is dropped if that changes.
class RepeatableMean {
 public:
  // The references outlive it. `self` of `population` is the peer's place if nobody is missing. Throws like
  // form_of_compressed_mean() for that group; smaller ones gather if they cannot take the chosen form.
  RepeatableMean(const Options& options, const ParameterLayout& layout, const Topology& topology, Rank self,
                 int population);

  // Valid until the next call.
  CompressedMean& attempt(Rank self, int world_size);
  // The last attempt counts.
  void commit();

  // For checkpoints: the residual for the peer's place in the whole group. Empty means zeros.
  std::span<const float> residual() const noexcept;
  Result<std::monostate> restore(std::span<const float> residual);

 private:
  struct Place {
    MeanForm form = MeanForm::gather;
    Rank self = 0;
    int world_size = 0;

    bool operator==(const Place&) const = default;
    bool has_residual_of(const Place& other) const noexcept {
      return *this == other ||
             (form == other.form && form != MeanForm::reduce_scatter && form != MeanForm::stripes);
    }
  };

  const Options& options_;
  const ParameterLayout& layout_;
  const Topology& topology_;
  const Place home_;
  Place place_, counted_at_;  // mean_'s, and residual_'s
  std::unique_ptr<CompressedMean> mean_;
  bool is_spent_ = false;  // mean_ has another residual than residual_
  FloatBuffer residual_;
};

}  // namespace gossamer
