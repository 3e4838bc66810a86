// Whatever a client sends as its evaluation, it is refused or gives measures within their ranges, also if it
// is pooled with itself.
#include <cstdint>

#include "core/measures.h"
#include "core/site_report.h"
#include "tests/fuzz/require.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  const gossamer::AccuracyReport totals{static_cast<double>(data[0]), static_cast<double>(data[1]), 0};
  if (!totals.is_sane()) return 0;
  const auto report = gossamer::SiteReport::decode(totals, std::as_bytes(std::span(data, size).subspan(2)));
  if (!report) return 0;
  gossamer::Evaluation all = report.value().evaluation;
  all += report.value().evaluation;
  const gossamer::Measures measures = gossamer::measures_of(all);
  for (const auto& share :
       {measures.auc, measures.average_precision, measures.balanced_accuracy, measures.f1})
    gossamer::require(share.value_or(0) >= 0 && share.value_or(0) <= 1 + 1e-9);
  gossamer::require(gossamer::SiteReport::decode(totals, report.value().encode()).ok());
  return 0;
}
