// The bytes of a run's secure sums beside the protocol's own: requests, declines, and unmasked totals, to
// which one client can add anything.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <vector>

#include "core/checksum.h"
#include "core/metrics/site_report.h"
#include "core/notes/feature_sums.h"
#include "core/text/printable.h"
#include "privacy/sum_wire.h"
#include "privacy/summed_answers.h"
#include "privacy/summed_notes.h"
#include "tests/fuzz/require.h"

namespace gossamer {
namespace {

// Honest totals with the input added to them.
std::vector<std::uint64_t> spoiled(std::vector<std::uint64_t> totals, std::span<const std::byte> input) {
  secure_sum::Cursor in(input);
  while (in.ok()) {
    const std::size_t place = in.get<std::uint16_t>() % totals.size();
    totals[place] += in.get<std::uint64_t>();
  }
  return totals;
}

void read_request(std::span<const std::byte> input) {
  if (const auto request = SumRequest::decode({nullptr, input}))
    require(std::ranges::equal(request.value().encode().bytes, input));
  if (const auto reason = reason_of_decline(input)) require(printable(*reason) == *reason);
}

void read_names(std::span<const std::byte> input) {
  std::vector<std::uint64_t> honest;
  append_named_metrics({{"auc", {0.5, 1}}, {"größe", {-3, 2}}}, honest);
  const NamedMetrics named = summed_named_metrics(spoiled(honest, input));
  require(!error_in_metric_names(named));
  for (const auto& [name, metric] : named) require(std::isfinite(metric.mean()));
}

void read_answers(std::span<const std::byte> input) {
  constexpr std::size_t kWidth = 3;
  const auto pooled = [&](std::int64_t task) {
    const SummedAnswers answers(task, kWidth);
    return answers.decode_sum(spoiled(std::vector<std::uint64_t>(answers.shape().totals), input));
  };
  if (const auto sums = pooled(WorkTerms::kMeasure))
    require(FeatureSums::decode(sums.value().content, kWidth).ok());
  if (const auto report = pooled(WorkTerms::kEvaluate)) {
    const auto totals = report.value().info.notes.get_or_default<AccuracyReport>();
    require(totals.is_sane() && SiteReport::decode(totals, report.value().content.payload.bytes).ok());
  }
  if (const auto gradient = pooled(WorkTerms::kTrial)) {
    const SharedBytes& floats = gradient.value().content.payload;
    require(floats.size() == 0 || (floats.size() == kWidth * sizeof(float) && all_finite(floats.bytes)));
    require(std::isfinite(gradient.value().info.train_loss));
  }
}

}  // namespace
}  // namespace gossamer

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto input = std::as_bytes(std::span(data, size));
  gossamer::read_request(input);
  gossamer::read_names(input);
  gossamer::read_answers(input);
  return 0;
}
