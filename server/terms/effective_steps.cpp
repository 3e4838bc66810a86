// The server's part of FedNova (client/trainers/algorithms/fednova.cpp). With n examples and a steps behind
// an update, and N examples in the round, the model moves by (sum of n a / N) times (sum of n update / (a
// N)). Updates come with the weight n / a, so their weighted sum is divided by N^2 / (sum of n a).
#include <utility>

#include "core/notes/step_report.h"
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

class EffectiveSteps final : public RoundTerms {
 public:
  void observe(const CompressedUpdate& update) override {
    const double steps = update.info.notes.get_or_default<StepReport>().steps;
    const double examples = update.info.weight * steps;
    examples_ += examples;
    weighted_steps_ += examples * steps;
  }

  void close(RoundEnd& round) override {
    const double examples = std::exchange(examples_, 0);
    const double weighted_steps = std::exchange(weighted_steps_, 0);
    if (examples > 0) round.denominator = examples * (examples / weighted_steps);
  }

 private:
  double examples_ = 0;  // N: the examples of the round
  double weighted_steps_ = 0;
};

}  // namespace

std::unique_ptr<RoundTerms> make_effective_steps_terms() { return std::make_unique<EffectiveSteps>(); }

}  // namespace gossamer
