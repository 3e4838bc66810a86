#include "core/optimizers/selective_decay.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace gossamer {
namespace {

class SelectiveDecay final : public ClientOptimizer {
 public:
  SelectiveDecay(std::unique_ptr<ClientOptimizer> optimizer, double decay,
                 std::span<const TensorSpec> parameters)
      : optimizer_(std::move(optimizer)), decay_(decay) {
    for (const TensorSpec& tensor : parameters) {
      if (!parts_.empty() && parts_.back().decays == is_weight(tensor)) parts_.pop_back();
      parts_.push_back({tensor.offset + tensor.size, is_weight(tensor)});
    }
  }

  void set_rate(double rate) override { optimizer_->set_rate(rate); }
  void set_weight_decay(double decay) override { decay_ = decay; }
  void reset() override { optimizer_->reset(); }
  std::vector<Floats> moments() override { return optimizer_->moments(); }
  std::int64_t steps() const override { return optimizer_->steps(); }
  void set_steps(std::int64_t steps) override { optimizer_->set_steps(steps); }
  void begin_step() override { optimizer_->begin_step(); }
  void step(Floats w, ConstFloats g, std::size_t offset) override {
    while (!w.empty()) {
      const auto part = std::ranges::upper_bound(parts_, offset, {}, &DecayRange::end);
      const std::size_t size = std::min(part->end - offset, w.size());
      optimizer_->set_weight_decay(part->decays ? decay_ : 0);
      optimizer_->step(w.first(size), g.first(size), offset);
      w = w.subspan(size, w.size() - size);
      g = g.subspan(size, g.size() - size);
      offset += size;
    }
  }

 private:
  struct DecayRange {
    std::size_t end;
    bool decays;
  };
  std::unique_ptr<ClientOptimizer> optimizer_;
  double decay_;
  std::vector<DecayRange> parts_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_client_optimizer(const Options& options,
                                                       std::span<const TensorSpec> tensors, Gpu* gpu) {
  const std::span parameters(tensors.begin(), std::ranges::find_if(tensors, [](const TensorSpec& tensor) {
                               return tensor.role != TensorRole::parameter;
                             }));
  auto optimizer = client_optimizers().make(
      options, {parameters.empty() ? 0 : parameters.back().offset + parameters.back().size, gpu});
  const double decay = options.real("client.weight_decay");
  if (options.flag("client.decay_all") || decay == 0) return optimizer;
  return std::make_unique<SelectiveDecay>(std::move(optimizer), decay, parameters);
}

}  // namespace gossamer
