#include "server/phases/scaling.h"

#include <cstring>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/notes/feature_sums.h"
#include "core/settings/run_kind.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

// Returns the scale of all clients' examples; empty if none. Adds a Refuse per invalid answer to `actions`.
std::vector<float> pooled_scale(const Answers& answers, std::size_t features, Actions& actions) {
  FeatureSums all(features);
  for (const auto& [client, answer] : answers) {  // in client order, on which the sums depend
    if (const auto sums = FeatureSums::decode(answer.content, features)) {
      all.add(sums.value());
    } else {
      actions.emplace_back(Refuse{client, answer.info.round, sums.fault().reason});
    }
  }
  return all.examples() > 0 ? all.scale() : std::vector<float>();
}

class ScalingPhase final : public RoundPhase {
 public:
  ScalingPhase(std::size_t features, std::vector<float> scale, NumericColumns columns)
      : features_(features), columns_(std::move(columns)), scale_(std::move(scale)) {}

  Moment moment() const override { return Moment::prepare; }
  Poll ask(RoundView& view) override {
    if (scale_.empty()) return {.task = WorkTerms::kMeasure, .questions = {Question{}}, .width = features_};
    announce_scale(view);
    return {};
  }
  Verdict close(const Answers& answers, RoundView& view) override {
    scale_ = pooled_scale(answers, features_, view.actions);
    if (scale_.empty()) {
      view.note = "no client has sent sums of its features, which data.standardize = shared needs";
      return Verdict::fail;
    }
    announce_scale(view, column_units_warning(answers, features_, columns_));
    return Verdict::next;
  }
  Verdict close_sum(const AnswerSum& sum, RoundView& view) override {
    return close({{sum.clients.front(), sum.pooled}}, view);
  }
  // Retries a failed sum a few times, and then fails the run, since no round can begin without a scale.
  Verdict handle_failed_sum(bool is_spent, RoundView& view) override {
    constexpr int kMostTries = 3;
    if (!is_spent && ++misses_ < kMostTries) return Verdict::again;
    view.add_note(is_spent ? "clients send these sums once, so data.standardize = shared needs a new run"
                           : "data.standardize = shared needs it");
    return Verdict::fail;
  }
  std::optional<Brief> brief() const override {
    if (scale_.empty()) return std::nullopt;
    ByteBuffer bytes(scale_.size() * sizeof(float));
    std::memcpy(bytes.data(), scale_.data(), bytes.size());
    return Brief{WorkTerms::kScale, {scale_.size(), SharedBytes::of(std::move(bytes))}};
  }

  void save(CheckpointWriter& writer) const override { writer.add_floats(kScaleSection, scale_); }
  void restore(const CheckpointReader& reader) override {
    const auto scale = reader.floats(kScaleSection);
    if (scale.size() != 2 * features_)
      throw FileError("the checkpoint has a scale for " + std::to_string(scale.size() / 2) +
                      " features; expected " + std::to_string(features_));
    scale_.assign(scale.begin(), scale.end());
  }

 private:
  void announce_scale(RoundView& view, std::string warning = {}) {
    if (!std::exchange(announced_, true)) view.actions.emplace_back(Scaled{scale_, std::move(warning)});
  }

  const std::size_t features_;
  const NumericColumns columns_;
  std::vector<float> scale_;  // empty until the scale is known
  bool announced_ = false;    // the driver has been told the scale
  int misses_ = 0;
};

}  // namespace

std::unique_ptr<RoundPhase> make_scaling_phase(std::size_t features, std::vector<float> scale,
                                               NumericColumns columns) {
  return std::make_unique<ScalingPhase>(features, std::move(scale), std::move(columns));
}

void check_scaling(const Options& options) {
  if (options.raw("data.standardize") != "shared") return;
  if (is_private_run(options))
    throw ConfigError(
        "data.standardize = shared: sends sums over each client's features without noise, which a private "
        "run must not; use data.standardize = false, with public values in data.mean and data.deviation");
  check_round_phase(options, "data.standardize",
                    "data.standardize = true, or give data.mean and data.deviation in its place");
}

}  // namespace gossamer
