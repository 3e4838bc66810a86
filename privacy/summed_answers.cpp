#include "privacy/summed_answers.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <limits>
#include <tuple>
#include <utility>

#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "core/work_terms.h"
#include "privacy/fixed_point/wide_totals.h"
#include "privacy/summed_notes.h"

namespace gossamer {
namespace {

using AnswerTotals = std::vector<std::uint64_t>;
using PooledTotals = std::span<const std::uint64_t>;

constexpr WideTotals kGradientDigits{3};
constexpr WideTotals kMomentDigits{13};  // enough for the square of any float, times 2^53

constexpr std::size_t kTotalsPerFeature = 1 + 2 * kMomentDigits.digits;
constexpr std::size_t kEvaluationTotals = 7 + 6 * kMomentDigits.digits + kNamedMetricTotals,
                      kTotalsPerClass = 3;
constexpr std::size_t kGradientTotals = 2 + 3 * kGradientDigits.digits;

std::uint64_t take_count(PooledTotals& totals) {
  const std::uint64_t count = totals.front();
  totals = totals.subspan(1);
  return count;
}

// Appends the sums of values and of squares, which add up, unlike means and squared differences.
void append_moments(long double count, long double mean, long double squares, AnswerTotals& totals) {
  kMomentDigits.append(count * mean, totals);
  kMomentDigits.append(squares + count * mean * mean, totals);
}

std::pair<double, double> take_mean_and_squares(long double count, PooledTotals& totals) {
  const long double sum = kMomentDigits.read_sum(totals), squares = kMomentDigits.read_sum(totals);
  if (count <= 0) return {0, 0};
  return {static_cast<double>(sum / count), static_cast<double>(std::max(0.0L, squares - sum * sum / count))};
}

// Appends a number that may not be finite, after a total that counts the clients at which it is not.
void append_maybe_nonfinite(double value, AnswerTotals& totals) {
  const std::size_t flag = totals.size();
  totals.push_back(0);
  const bool fits = kMomentDigits.append(value, totals);
  totals[flag] = fits ? 0 : 1;
}

double take_maybe_nonfinite(PooledTotals& totals) {
  const bool is_finite = take_count(totals) == 0;
  const auto sum = static_cast<double>(kMomentDigits.read_sum(totals));
  return is_finite ? sum : std::numeric_limits<double>::quiet_NaN();
}

Result<AnswerTotals> feature_totals(const Compressed& content, std::size_t features) {
  if (!FeatureSums::decode(content, features)) return malformed("a sum over other features");
  std::vector<double> all(FeatureSums::most_bytes(features) / sizeof(double));  // as FeatureSums::encode()
  std::memcpy(all.data(), content.payload.bytes.data(), content.payload.size());
  AnswerTotals totals{static_cast<std::uint64_t>(all[0])};
  for (std::size_t f = 1; f <= features; ++f) {
    const double missing = all[f + 2 * features];
    totals.push_back(static_cast<std::uint64_t>(missing));
    append_moments(all[0] - missing, all[f], all[f + features], totals);
  }
  return totals;
}

Result<CompressedUpdate> pooled_features(PooledTotals totals, std::size_t features) {
  std::vector<double> all(1 + 3 * features);
  all[0] = static_cast<double>(take_count(totals));
  bool lacks_values = false;
  for (std::size_t f = 1; f <= features; ++f) {
    const double missing = all[f + 2 * features] = static_cast<double>(take_count(totals));
    lacks_values = lacks_values || missing > 0;
    std::tie(all[f], all[f + features]) = take_mean_and_squares(all[0] - missing, totals);
  }
  if (!lacks_values) all.resize(1 + 2 * features);
  const auto sums = FeatureSums::decode({all.size(), {nullptr, std::as_bytes(std::span(all))}}, features);
  if (!sums) return sums.fault();
  return CompressedUpdate{{}, sums.value().encode()};
}

Result<AnswerTotals> evaluation_totals(const CompressedUpdate& answer, std::size_t classes) {
  auto report =
      SiteReport::decode(answer.info.notes.get_or_default<AccuracyReport>(), answer.content.payload.bytes);
  if (!report) return Fault{FaultKind::failed, "an invalid evaluation"};
  Evaluation& own = report.value().evaluation;
  if (own.count == 0) own = {};
  AnswerTotals totals{static_cast<std::uint64_t>(own.count), own.has_loss ? 0U : 1U,
                      own.has_accuracy ? 0U : 1U};
  kMomentDigits.append(own.correct, totals);
  append_maybe_nonfinite(own.loss_sum, totals);
  append_moments(own.numbers.count, own.numbers.mean, own.numbers.squares, totals);
  append_maybe_nonfinite(own.numbers.squared_errors, totals);
  append_maybe_nonfinite(own.numbers.absolute_errors, totals);
  totals.push_back(static_cast<std::uint64_t>(own.numbers.count));
  append_named_metrics(own.count > 0 ? named_metrics_of(answer.info.notes) : NamedMetrics{}, totals);
  if (own.classes.size() != classes) own.classes.assign(classes, {});
  for (const ClassCounts& counts : own.classes) {
    for (const std::int64_t count : {counts.examples, counts.predicted, counts.correct})
      totals.push_back(static_cast<std::uint64_t>(count));
  }
  return totals;
}

Result<CompressedUpdate> pooled_evaluation(PooledTotals totals, std::size_t classes) {
  const auto examples = [&] {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(take_count(totals), std::uint64_t{1} << 40U));
  };
  Evaluation all;
  all.count = examples();
  const auto count = static_cast<double>(all.count);
  all.has_loss = take_count(totals) == 0;
  all.has_accuracy = take_count(totals) == 0;
  all.correct = static_cast<double>(std::clamp<long double>(kMomentDigits.read_sum(totals), 0, count));
  all.loss_sum = take_maybe_nonfinite(totals);
  const auto [mean, squares] = take_mean_and_squares(count, totals);
  const NumberSums numbers{count, mean, squares, take_maybe_nonfinite(totals), take_maybe_nonfinite(totals)};
  // Keep the regression sums only if they cover all examples: a user's own loop reports none.
  if (examples() == all.count) all.numbers = numbers;
  all.metrics = summed_named_metrics(totals.first(kNamedMetricTotals));
  totals = totals.subspan(kNamedMetricTotals);
  std::int64_t in_classes = 0;
  all.classes.resize(classes);
  for (ClassCounts& counts : all.classes) {
    counts = {examples(), examples(), examples()};
    in_classes += counts.examples;
  }
  if (in_classes != all.count || all.count == 0) all.classes.clear();

  CompressedUpdate answer;
  answer.info.notes.set(AccuracyReport::of(all));
  set_named_metrics(answer.info.notes, all.metrics);
  answer.content.payload = SharedBytes::of(SiteReport{"", all}.encode());
  if (const auto valid = SiteReport::decode(AccuracyReport::of(all), answer.content.payload.bytes); !valid)
    return valid.fault();
  return answer;
}

Result<AnswerTotals> gradient_totals(const CompressedUpdate& answer, std::size_t floats, bool uniform) {
  const std::span<const std::byte> bytes = answer.content.payload.bytes;
  if (!bytes.empty() && bytes.size() != floats * sizeof(float)) return malformed("a sum over another model");
  const long double weight = uniform ? 1 : answer.info.weight;
  const std::size_t count = kGradientTotals + floats * kGradientDigits.digits;
  AnswerTotals totals{0, static_cast<std::uint64_t>(answer.info.samples)};
  totals.reserve(count);
  bool fits = !bytes.empty() && kGradientDigits.append(answer.info.weight, totals) &&
              kGradientDigits.append(weight, totals) &&
              kGradientDigits.append(weight * answer.info.train_loss, totals);
  for (std::size_t i = 0; fits && i < floats; ++i) {
    float value = 0;
    std::memcpy(&value, bytes.data() + i * sizeof value, sizeof value);
    fits = kGradientDigits.append(weight * value, totals);
  }
  if (fits) return totals;
  totals.assign(count, 0);
  totals.front() = 1;
  return totals;
}

Result<CompressedUpdate> pooled_gradient(PooledTotals totals, std::size_t floats) {
  CompressedUpdate answer;
  if (take_count(totals) != 0) return answer;
  answer.info.samples = static_cast<std::int64_t>(take_count(totals));
  answer.info.weight = static_cast<double>(kGradientDigits.read_sum(totals));
  const long double weight = kGradientDigits.read_sum(totals);
  if (weight < 1 || answer.info.weight <= 0 || answer.info.samples < 0)
    return malformed("a sum of gradients without weight");
  answer.info.train_loss = static_cast<double>(kGradientDigits.read_sum(totals) / weight);
  FloatBuffer mean(floats);
  for (float& value : mean) value = static_cast<float>(kGradientDigits.read_sum(totals) / weight);
  const SharedFloats shared = SharedFloats::of(std::move(mean));
  answer.content = {floats, {shared.owner, std::as_bytes(shared.values)}};
  return answer;
}

}  // namespace

SummedAnswers::SummedAnswers(std::int64_t task, std::size_t size, bool uniform)
    : task_(task),
      size_(task == WorkTerms::kEvaluate && size > Evaluation::kMostCountedClasses ? 0 : size),
      uniform_(uniform) {}

std::size_t SummedAnswers::classes_of(std::size_t totals) noexcept {
  return totals > kEvaluationTotals ? (totals - kEvaluationTotals) / kTotalsPerClass : 0;
}

std::size_t SummedAnswers::features_of(std::size_t totals) noexcept { return totals / kTotalsPerFeature; }

secure_sum::Shape SummedAnswers::shape() const noexcept {
  const std::size_t totals = task_ == WorkTerms::kMeasure ? 1 + size_ * kTotalsPerFeature
                             : task_ == WorkTerms::kEvaluate
                                 ? kEvaluationTotals + size_ * kTotalsPerClass
                                 : kGradientTotals + size_ * kGradientDigits.digits;
  return {.totals = static_cast<std::uint32_t>(totals)};
}

Result<std::vector<std::uint64_t>> SummedAnswers::totals_of(const CompressedUpdate& answer) const {
  if (task_ == WorkTerms::kMeasure) return feature_totals(answer.content, size_);
  if (task_ == WorkTerms::kEvaluate) return evaluation_totals(answer, size_);
  return gradient_totals(answer, size_, uniform_);
}

Result<CompressedUpdate> SummedAnswers::decode_sum(std::span<const std::uint64_t> totals) const {
  if (totals.size() != shape().totals) return malformed("a sum of another length");
  if (task_ == WorkTerms::kMeasure) return pooled_features(totals, size_);
  if (task_ == WorkTerms::kEvaluate) return pooled_evaluation(totals, size_);
  return pooled_gradient(totals, size_);
}

bool SummedAnswers::omits_named_metrics(std::span<const std::uint64_t> totals) const {
  return task_ == WorkTerms::kEvaluate &&
         sum_omits_named_metrics(totals.first(kEvaluationTotals).last(kNamedMetricTotals));
}

}  // namespace gossamer
