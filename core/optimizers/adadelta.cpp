// Zeiler: "ADADELTA: an adaptive learning rate method", 2012.
#include "core/optimizers/adaptive_optimizer.h"
#include "core/optimizers/methods.h"

namespace gossamer {
namespace {

class Adadelta final : public AdaptiveOptimizer {
 public:
  Adadelta(const Options& options, FloatRoom room)
      : AdaptiveOptimizer(options, 2, room),
        mean_(options.real("client.adadelta.rho")),
        epsilon_(static_cast<float>(options.real("client.adadelta.epsilon"))) {}

  void step(Floats w, ConstFloats g, std::size_t offset) override {
    apply_step(formulas::AdadeltaStep{static_cast<float>(rate()), weight_decay(), mean_, epsilon_}, w, g,
               offset);
  }

 private:
  RunningMean mean_;
  float epsilon_;
};

}  // namespace

std::unique_ptr<ClientOptimizer> make_adadelta(const Options& options, FloatRoom room) {
  return std::make_unique<Adadelta>(options, room);
}

}  // namespace gossamer
