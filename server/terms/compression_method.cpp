// compression.up = auto: clients compress their updates by the method that MethodChoice picks.
#include "compression/choice.h"
#include "server/terms/method_choice.h"
#include "server/terms/round_terms.h"

namespace gossamer {
namespace {

class MethodTerms final : public RoundTerms {
 public:
  explicit MethodTerms(const Options& options)
      : names_(chosen_methods(options)),
        choice_({names_.size(), options.integer("compression.auto.rounds"),
                 options.real("compression.auto.drag")}) {}

  void propose(WorkTerms& terms, RoundMetrics& metrics) const override {
    terms.method = choice_.method();
    metrics.compression = names_[choice_.method()];
  }

  std::optional<std::string> refuse(const CompressedUpdate& update) const override {
    const auto report = method_report(update.content);
    if (report && report->method == choice_.method()) return std::nullopt;
    return "it is not compressed by the method that was asked for";
  }

  void observe(const CompressedUpdate& update) override {
    if (const auto report = method_report(update.content)) delivered_ += report->delivered;
  }

  void close(RoundEnd& round) override {
    const double delivered = std::exchange(delivered_, 0);
    if (choice_.settled()) return;
    choice_.observe(
        round.updates > 0 ? std::optional(delivered / static_cast<double>(round.updates)) : std::nullopt,
        round.now - round.since);
    if (choice_.settled()) round.note = "compression.up = auto: " + choice_.describe(names_);
  }

  void save(CheckpointWriter& writer) const override { choice_.save(writer); }
  void restore(const CheckpointReader& reader, const Parameters&) override { choice_.restore(reader); }

 private:
  const std::vector<std::string> names_;
  MethodChoice choice_;
  double delivered_ = 0;  // MethodReport::delivered, summed over the round's updates
};

}  // namespace

std::unique_ptr<RoundTerms> make_method_terms(const Options& options) {
  return std::make_unique<MethodTerms>(options);
}

}  // namespace gossamer
