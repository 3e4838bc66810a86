#pragma once

#include <map>
#include <span>
#include <variant>
#include <vector>

#include "core/result.h"
#include "core/update.h"
#include "server/optimizers/line_search.h"

namespace gossamer {

// A line search among peers (Agarwal, Chapelle, Dudik, Langford: A reliable effective terascale linear
// learning system, 2014). One all-reduce per point sums their gradients and losses. All get the same sums, so
// they decide alike without a further message, and the peers of one process share this object.
class PeerSearch {
 public:
  PeerSearch(const Options& options, std::size_t parameters);

  // Returns a peer's all-reduce vector, from its update at the current model or, if is_open(), at point().
  FloatBuffer all_reduce_input(const UpdateInfo& info, std::span<const float> update);
  // Returns the all-reduce vector of a peer whose values at point() are not finite.
  FloatBuffer input_for_overflow() const;
  // Takes an all-reduce's result, once per local peer, the lowest id first. Throws RunError if the result at
  // the current model is not finite.
  void apply_sums(ClientId client, std::span<const float> sums, std::span<const float> model);

  // These three forward to LineSearch.
  bool is_open() const noexcept { return search_.is_open(); }
  SharedFloats point() const { return {search_.point(), search_.point()->values}; }
  SearchReport report() const { return {exchanges_, search_.gradient_max(), search_.end()}; }

  // Appends the search's state to a model, as checkpoint bytes that need not be finite floats.
  void append_state(FloatBuffer& model) const;
  Result<std::monostate> restore(std::span<const float> state);
  // Returns the one peer that reports the search's large, shared state: not peer 0, which serves evaluations.
  static ClientId peer_that_reports_state(std::int64_t population) noexcept { return population > 1 ? 1 : 0; }

 private:
  LineSearch search_;
  std::size_t parameters_;
  bool uniform_weights_;
  std::vector<ClientId> everybody_;
  std::map<ClientId, double> losses_;  // each client's loss at the current model
  double pooled_loss_ = 0;             // the loss of all clients together at the current model
  std::int64_t exchanges_ = 0;         // all-reduces in this round
};

}  // namespace gossamer
