#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "compression/model_codec.h"
#include "core/error.h"
#include "core/tensors/value_range.h"
#include "server/phases/evaluation.h"
#include "server/phases/registry.h"
#include "server/server.h"

namespace gossamer {
namespace {

using SiteRanges = std::vector<ValueRange>;

std::optional<SiteRanges> read_site_ranges(std::span<const std::byte> bytes, std::size_t count) {
  if (bytes.size() != count * sizeof(ValueRange)) return std::nullopt;
  SiteRanges ranges(count);
  std::memcpy(static_cast<void*>(ranges.data()), bytes.data(), bytes.size());
  if (!std::ranges::all_of(ranges, &ValueRange::is_sane)) return std::nullopt;
  return ranges;
}

// Pools the sites' ranges, with a cap: one wild site would otherwise leave the others few of the 256 levels.
ValueRange pooled_range(const std::vector<SiteRanges>& sites, std::size_t index) {
  constexpr float kMostTimesMedian = 4;
  constexpr std::size_t kFewestForMedian = 3;
  ValueRange all;
  std::vector<float> reaches;
  for (const SiteRanges& site : sites) {
    all.widen(site[index]);
    if (!site[index].is_empty()) reaches.push_back(std::max(-site[index].low, site[index].high));
  }
  if (reaches.size() >= kFewestForMedian) {
    std::ranges::sort(reaches);
    const float limit = kMostTimesMedian * reaches[reaches.size() / 2];
    all = {std::max(all.low, -limit), std::min(all.high, limit)};
  }
  return all.is_sane() ? all : ValueRange{};
}

class CalibrationPhase final : public RoundPhase {
 public:
  CalibrationPhase(const Options& options, const ParameterLayout& layout)
      : offset_(range_tensors(layout).front().offset),
        ranges_(2 * range_tensors(layout).size(), 0.0F),
        down_(down_compressors().make(options, layout)),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        is_aware_(options.text("quantization.method") == "aware"),
        warmup_(options.integer("quantization.warmup_rounds")),
        may_end_early_(options.integer("run.patience") > 0 || options.real("run.target_accuracy") > 0 ||
                       options.changed("run.target_metric")),
        eval_every_(options.integer("run.eval_every")),
        patience_s_(options.real("cohort.deadline_s")) {}

  Moment moment() const override { return Moment::review; }
  Poll ask(RoundView& view) override {
    // Reset the ranges, which fit one model only. Quantization-aware training adapts to them, so keeps them.
    if (!is_aware_) std::ranges::fill(ranges_, 0.0F);
    write_into_model(view.server);
    if (!is_due(view)) return {};
    return {.task = WorkTerms::kCalibrate,
            .questions = {question_with_model(view.server, *down_, seed_)},
            .patience_s = patience_s_};
  }
  Verdict close(const Answers& answers, RoundView& view) override {
    const std::size_t count = ranges_.size() / 2;
    std::vector<SiteRanges> sites;
    for (const auto& [client, answer] : answers) {
      view.metrics.bytes_control += answer.content.payload.size();
      if (auto ranges = read_site_ranges(answer.content.payload.bytes, count)) {
        sites.push_back(std::move(*ranges));
      } else {
        view.actions.emplace_back(Refuse{client, view.round, "invalid ranges for 8 bits"});
      }
    }
    for (std::size_t i = 0; i < count; ++i) {
      const ValueRange range = pooled_range(sites, i);
      ranges_[2 * i] = range.low;
      ranges_[2 * i + 1] = range.high;
    }
    if (!is_calibrated()) view.add_note("no client has measured ranges for 8 bits");
    write_into_model(view.server);
    return Verdict::next;
  }

  void save(CheckpointWriter& writer) const override { writer.add_floats(kSection, ranges_); }
  void restore(const CheckpointReader& reader) override {
    const auto saved = reader.floats(kSection);
    if (saved.size() != ranges_.size()) throw FileError("the checkpoint has ranges of another model");
    ranges_.assign(saved.begin(), saved.end());
  }

 private:
  static constexpr const char* kSection = "ranges";

  bool is_calibrated() const {
    return std::ranges::any_of(ranges_, [](float bound) { return bound != 0; });
  }
  bool is_due(const RoundView& view) const {
    if (is_aware_) return view.round >= warmup_ && !is_calibrated();
    return view.last || (may_end_early_ && view.round % eval_every_ == 0);
  }
  // Writes the ranges into the model. Needed after every round, since an update can change them: they lie in
  // companions, tensors that are not trained but are sent and averaged like parameters.
  void write_into_model(Server& server) const {
    if (std::ranges::equal(std::span(server.model()->values).subspan(offset_, ranges_.size()), ranges_))
      return;
    auto model = std::make_shared<Parameters>(*server.model());
    std::ranges::copy(ranges_, std::span(model->values).subspan(offset_).begin());
    server.go_back_to(std::move(model));
  }

  const std::size_t offset_;
  std::vector<float> ranges_;  // low, high, low, ...
  const std::unique_ptr<Compressor> down_;
  const std::uint64_t seed_;
  const bool is_aware_;
  const Round warmup_;
  const bool may_end_early_;
  const Round eval_every_;
  const Seconds patience_s_;
};

}  // namespace

bool has_calibration(const Options& options) {
  return options.schema().find("quantization.method") != nullptr &&
         options.text("quantization.method") != "none";
}

std::unique_ptr<RoundPhase> make_calibration_phase(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<CalibrationPhase>(options, layout);
}

}  // namespace gossamer
