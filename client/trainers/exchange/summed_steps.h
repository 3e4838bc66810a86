#pragma once

#include <set>
#include <span>

#include "client/trainers/exchange/gradient_exchange.h"
#include "client/trainers/workspace.h"
#include "core/optimizers/client_optimizer.h"

namespace gossamer {

// Makes a peer's steps from the sums of a GradientExchange, which arrive on the host, wherever the model and
// the optimizer lie. Weights that peers gather pass through the model's values().
class SummedSteps {
 public:
  struct Settings {
    double clip_norm;  // 0: no clipping
    // See GradientExchange::Step::to_step. The velocity then belongs to the compressor, so the optimizer lies
    // on the host.
    bool corrects_momentum;
  };
  // All three outlive this object; `scratch` keeps its memory between rounds.
  SummedSteps(Workspace& workspace, ClientOptimizer& optimizer, FloatBuffer& scratch, Settings settings);

  // Returns the calls for GradientExchange::open(), which use this object.
  GradientExchange::Step step_for(int peers);
  // Call it after a step's last part. Waits for all sums if the weights need that.
  void end_step(GradientExchange& exchange);

 private:
  void take_sum(std::size_t offset, std::span<const float> sum);
  void step_by(std::size_t offset, std::span<const float> gradient);
  void upload_waiting();
  void step_by_clipped();
  void to_own_step(std::size_t offset, std::span<float> gradient, float peers);
  void apply_product(const GradientExchange::Product& product);
  std::size_t offset_of(ConstFloats weights) const {
    return static_cast<std::size_t>(weights.data() - weights_.data());
  }

  Workspace& workspace_;
  ClientOptimizer& optimizer_;
  Settings settings_;
  std::span<float> on_host_;  // the model's parameters
  Floats weights_;            // in the optimizer's place
  // The sums that wait to be clipped or uploaded, at their offsets; otherwise room for any use.
  FloatBuffer& scratch_;
  std::set<std::size_t> summed_;                     // the offsets that wait to be clipped
  std::size_t waiting_begin_ = 0, waiting_end_ = 0;  // the range that waits to be uploaded
};

}  // namespace gossamer
