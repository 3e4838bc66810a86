// sync.local_steps = equal: all clients make the steps that one of mean size needs for its epochs. Otherwise
// the largest would be the last in every round, and a round that ends early would never count it.
#include <cmath>
#include <utility>
#include <vector>

#include "core/cohort/client_sizes.h"
#include "core/notes/step_report.h"
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

class EqualSteps final : public RoundTerms {
 public:
  explicit EqualSteps(const Options& options)
      : epochs_(options.integer("client.local_epochs")), batch_(options.integer("client.batch_size")) {}

  // No size is known in the first round, which has 0 and so the configured epochs.
  void propose(WorkTerms& terms, RoundMetrics&) const override {
    if (batch_ == 0) return;  // each epoch is one step
    terms.steps = epochs_ * static_cast<std::int64_t>(std::ceil(sizes_.mean() / static_cast<double>(batch_)));
  }

  void observe(const CompressedUpdate& update) override { reported_.emplace_back(update.info); }

  // Sizes change only here, so that a checkpoint within a round repeats its steps.
  void close(RoundEnd&) override {
    for (const UpdateInfo& info : std::exchange(reported_, {}))  // FedNova divides its weight by its steps
      sizes_.note(info.client, info.weight * info.notes.get_or_default<StepReport>().steps);
  }

  void save(CheckpointWriter& writer) const override { sizes_.save(writer, kSection); }
  void restore(const CheckpointReader& reader, const Parameters&) override {
    sizes_.restore(reader, kSection);
  }

 private:
  static constexpr const char* kSection = "sizes for equal steps";

  const std::int64_t epochs_, batch_;
  ClientSizes sizes_;
  std::vector<UpdateInfo> reported_;
};

}  // namespace

std::unique_ptr<RoundTerms> make_equal_steps_terms(const Options& options) {
  return std::make_unique<EqualSteps>(options);
}

}  // namespace gossamer
