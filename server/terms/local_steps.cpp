// sync.local_steps = adaptive: AdaptiveTau sets each round's steps, and the best measured model is kept.
#include "server/terms/adaptive_tau.h"
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

class LocalStepsTerms final : public RoundTerms {
 public:
  explicit LocalStepsTerms(const Options& options)
      : control_({options.real("client.lr"), options.real("sync.phi"), options.real("sync.budget_s"),
                  options.integer("sync.max_local_steps")}) {}

  std::optional<std::string> ends_run() const override {
    if (control_.plan() == AdaptiveTau::Plan::end) return "budget";
    return std::nullopt;
  }

  void propose(WorkTerms& terms, RoundMetrics&) const override { terms.steps = control_.steps(); }

  void observe(const CompressedUpdate& update) override {
    if (const auto tau = update.info.notes.get<TauReport>()) reports_.push_back({update.info.weight, *tau});
  }

  void close(RoundEnd& round) override {
    round.last = control_.plan() == AdaptiveTau::Plan::measure;
    const AdaptiveTau::Verdict verdict = control_.observe(reports_, round.since, round.now);
    reports_.clear();
    if (verdict == AdaptiveTau::Verdict::best) best_ = round.sent;
    round.discards_updates = round.last || (best_ && verdict == AdaptiveTau::Verdict::diverged);
    if (round.discards_updates) round.goes_back_to = best_;
  }

  void save(CheckpointWriter& writer) const override {
    control_.save(writer);
    if (best_) writer.add_floats("best model", best_->values);
  }

  void restore(const CheckpointReader& reader, const Parameters& model) override {
    control_.restore(reader);
    if (reader.has("best model")) best_ = read_version(reader, "best model", model);
  }

 private:
  AdaptiveTau control_;
  std::vector<AdaptiveTau::Reported> reports_;  // the open round's reports
  std::shared_ptr<const Parameters> best_;      // the model with the lowest measured loss
};

}  // namespace

std::unique_ptr<RoundTerms> make_local_steps_terms(const Options& options) {
  return std::make_unique<LocalStepsTerms>(options);
}

}  // namespace gossamer
