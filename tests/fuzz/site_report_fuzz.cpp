// Whatever a client sends as its evaluation, it is refused or gives measures within their ranges, also if it
// is pooled with itself.
#include <cstdint>

#include "core/metrics/measures.h"
#include "core/metrics/site_curves.h"
#include "server/phases/answer_bundle.h"
#include "tests/fuzz/require.h"

namespace {

// In a tree it comes in an aggregator's bundle. The same bytes as a further answer must not disturb it.
void read_as_bundle(std::span<const std::byte> bytes) {
  using gossamer::SharedBytes;
  gossamer::CompressedUpdate answer;
  answer.content.payload = SharedBytes::of(gossamer::ByteBuffer(bytes.begin(), bytes.end()));
  const gossamer::Compressed bundle = gossamer::bundle_answers({{0, answer}});
  gossamer::require(gossamer::read_answer_bundle(bundle, 2).ok());
  gossamer::ByteBuffer longer(bundle.payload.bytes.begin(), bundle.payload.bytes.end());
  longer.insert(longer.end(), bytes.begin(), bytes.end());
  const auto answers = gossamer::read_answer_bundle({0, SharedBytes::of(std::move(longer))}, 2);
  gossamer::require(!answers || answers.value().at(0).content.payload.size() == bytes.size());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  read_as_bundle(std::as_bytes(std::span(data, size)));
  const gossamer::AccuracyReport totals{static_cast<double>(data[0]), static_cast<double>(data[1]), 0};
  if (!totals.is_sane()) return 0;
  const auto report = gossamer::SiteReport::decode(totals, std::as_bytes(std::span(data, size).subspan(2)));
  if (!report) return 0;
  gossamer::Evaluation all = report.value().evaluation;
  all += report.value().evaluation;
  gossamer::Measures measures = gossamer::measures_of(all);
  gossamer::SiteCurves curves;
  gossamer::SiteReport large = report.value();
  large.rows = 1000;  // so that its bins are pooled
  curves.add(large);
  curves.add(large);
  curves.set_in(measures);
  for (const auto& share :
       {measures.auc, measures.average_precision, measures.balanced_accuracy, measures.f1})
    gossamer::require(share.value_or(0) >= 0 && share.value_or(0) <= 1 + 1e-9);
  gossamer::require(gossamer::SiteReport::decode(totals, report.value().encode()).ok());
  return 0;
}
