#include "core/metrics/site_report.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstring>
#include <string_view>

#include "core/metrics/class_scores.h"
#include "core/metrics/measures.h"

namespace gossamer {
namespace {

enum class ReportKind : std::uint8_t { totals, numbers, classes, scores, partial, bins };

constexpr std::int64_t kWithTopCount = 8;
constexpr std::int64_t kLeastClassRows = 5;
constexpr std::uint64_t kLebMore = 0x80;
constexpr std::size_t kMostLebBytes = 5;

void put_leb128(ByteBuffer& bytes, std::uint64_t value) {
  for (; value >= kLebMore; value /= kLebMore)
    bytes.push_back(static_cast<std::byte>(value % kLebMore + kLebMore));
  bytes.push_back(static_cast<std::byte>(value));
}

void put_raw_bytes(ByteBuffer& bytes, std::span<const std::byte> more) {
  for (const std::byte byte : more) bytes.push_back(byte);
}

void put_bins(ByteBuffer& bytes, const Evaluation& scored, std::int64_t rows) {
  const std::int64_t labels_per_row = (scored.count + rows - 1) / rows;
  const auto is_rare = [&](const ClassCounts& counts) {
    return counts.examples > 0 && counts.examples < kLeastClassRows * labels_per_row;
  };
  Measures own;
  if (std::ranges::none_of(scored.classes, is_rare)) set_curve_areas(scored.scores, own);
  put_leb128(bytes, static_cast<std::uint64_t>(rows));
  put_leb128(bytes, own.auc ? 1 : 0);
  if (own.auc) put_raw_bytes(bytes, std::as_bytes(std::span(&*own.auc, 1)));
  for (const ClassScores& scores : std::span(scored.scores).subspan(scored.scores.size() == 2 ? 1 : 0)) {
    const RowBins bins = bins_of_rows(scores, kLeastBinRows * labels_per_row);
    put_leb128(bytes, bins.size());
    for (const RowBin& bin : bins) {
      for (const std::uint32_t number : {std::uint32_t{bin.edge}, bin.positives, bin.negatives})
        put_leb128(bytes, number);
    }
  }
}

// Reads a site report's payload. After a failed read or requirement, everything reads as 0 or empty.
class ReportReader {
 public:
  explicit ReportReader(std::span<const std::byte> bytes) : rest_(bytes) {}

  void require(bool holds) noexcept { is_valid_ = is_valid_ && holds; }
  bool is_valid_and_done() const noexcept { return is_valid_ && rest_.empty(); }

  std::span<const std::byte> read_bytes(std::size_t count) {
    require(count <= rest_.size());
    if (!is_valid_) return {};
    const auto taken = rest_.first(count);
    rest_ = rest_.subspan(count);
    return taken;
  }
  std::int64_t read_integer(std::int64_t most) {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < kMostLebBytes; ++i) {
      const auto next = read_bytes(1);
      if (next.empty()) break;
      const auto byte = static_cast<std::uint64_t>(next[0]);
      value |= (byte % kLebMore) << (7 * i);
      if (byte >= kLebMore) continue;
      if (value > static_cast<std::uint64_t>(most)) break;
      return static_cast<std::int64_t>(value);
    }
    require(false);
    return 0;
  }
  double read_double() {
    double value = 0;
    if (const auto read = read_bytes(sizeof value); !read.empty())
      std::memcpy(&value, read.data(), sizeof value);
    return value;
  }
  RowBins read_bins(std::int64_t positives, std::int64_t negatives) {
    RowBins bins(static_cast<std::size_t>(
        read_integer(static_cast<std::int64_t>(std::min(kMostRowBins, rest_.size())))));
    std::int64_t above = 0x1'0000;
    for (RowBin& bin : bins) {
      bin.edge = static_cast<std::uint16_t>(above = read_integer(std::max<std::int64_t>(above - 1, 0)));
      positives -= bin.positives = static_cast<std::uint32_t>(read_integer(positives));
      negatives -= bin.negatives = static_cast<std::uint32_t>(read_integer(negatives));
      require(&bin == &bins.back() || std::isfinite(bin.lower_edge()));
    }
    require(bins.empty() || (bins.size() > 1 && positives == 0 && negatives == 0));
    return bins;
  }
  void skip_rest() noexcept { rest_ = {}; }

 private:
  std::span<const std::byte> rest_;
  bool is_valid_ = true;
};

void read_number_sums(ReportReader& reader, Evaluation& evaluation) {
  NumberSums& sums = evaluation.numbers;
  sums = {static_cast<double>(evaluation.count), reader.read_double(), reader.read_double(),
          reader.read_double(), reader.read_double()};
  // Accept infinite or NaN errors: they come from a diverged model, which is not the client's fault.
  reader.require(std::isfinite(sums.mean) && std::isfinite(sums.squares) && sums.squares >= 0 &&
                 !(sums.squared_errors < 0) && !(sums.absolute_errors < 0));
}

void read_class_counts(ReportReader& reader, Evaluation& evaluation, std::int64_t most_classes) {
  evaluation.classes.resize(static_cast<std::size_t>(reader.read_integer(most_classes)));
  ClassCounts all;
  for (ClassCounts& counts : evaluation.classes) {
    counts.examples = reader.read_integer(evaluation.count - all.examples);
    counts.predicted = reader.read_integer(evaluation.count - all.predicted);
    counts.correct = reader.read_integer(std::min(counts.examples, counts.predicted));
    all = {all.examples + counts.examples, all.predicted + counts.predicted, all.correct + counts.correct};
  }
  reader.require(evaluation.classes.size() >= 2 && all.examples == evaluation.count &&
                 static_cast<double>(all.correct) == evaluation.correct);
}

void read_curves(ReportReader& reader, SiteReport& report) {
  const Evaluation& sums = report.evaluation;
  report.rows = reader.read_integer(sums.count);
  if (reader.read_integer(1) == 1) report.auc = reader.read_double();
  reader.require(report.auc.value_or(0) >= 0 && report.auc.value_or(0) <= 1);
  for (const ClassCounts& counts : std::span(sums.classes).subspan(sums.classes.size() == 2 ? 1 : 0))
    report.bins.push_back(reader.read_bins(counts.examples, sums.count - counts.examples));
  if (std::ranges::any_of(report.bins, &RowBins::empty)) report.bins.clear();
}

ReportKind report_kind(const Evaluation& evaluation) {
  if (!evaluation.has_loss || !evaluation.has_accuracy) return ReportKind::partial;
  if (evaluation.numbers.count > 0) return ReportKind::numbers;
  if (evaluation.classes.empty()) return ReportKind::totals;
  return evaluation.count > 0 && evaluation.has_all_scores() ? ReportKind::bins : ReportKind::classes;
}

}  // namespace

ByteBuffer SiteReport::encode() const {
  ByteBuffer bytes;
  const std::string_view cut = std::string_view(name).substr(0, kMostNameBytes);
  put_leb128(bytes, cut.size());
  put_raw_bytes(bytes, std::as_bytes(std::span(cut.data(), cut.size())));
  const Evaluation scored = with_class_scores(evaluation);
  const ReportKind kind = report_kind(scored);
  const bool is_ranked = evaluation.ranked > 0 && evaluation.ranked == evaluation.count;
  put_leb128(bytes, static_cast<std::uint64_t>(kind) + (is_ranked ? kWithTopCount : 0));
  if (is_ranked) put_leb128(bytes, static_cast<std::uint64_t>(evaluation.in_top));
  if (kind == ReportKind::partial)
    put_leb128(bytes, (evaluation.has_loss ? 1U : 0U) + (evaluation.has_accuracy ? 2U : 0U));
  if (kind == ReportKind::totals || kind == ReportKind::partial) return bytes;
  if (kind == ReportKind::numbers) {
    const NumberSums& sums = evaluation.numbers;
    const std::array values{sums.mean, sums.squares, sums.squared_errors, sums.absolute_errors};
    put_raw_bytes(bytes, std::as_bytes(std::span(values)));
    return bytes;
  }
  put_leb128(bytes, evaluation.classes.size());
  for (const ClassCounts& counts : evaluation.classes) {
    for (const std::int64_t count : {counts.examples, counts.predicted, counts.correct})
      put_leb128(bytes, static_cast<std::uint64_t>(count));
  }
  if (kind == ReportKind::bins)
    put_bins(bytes, scored, rows > 0 ? std::min(rows, scored.count) : scored.count);
  return bytes;
}

Result<SiteReport> SiteReport::decode(const AccuracyReport& totals, std::span<const std::byte> payload) {
  SiteReport report{{}, totals.evaluation()};
  Evaluation& sums = report.evaluation;
  if (sums.count > kMostExamples)
    return malformed("an evaluation of " + std::to_string(sums.count) + " examples");
  if (payload.empty()) return report;
  ReportReader reader(payload);
  for (const std::byte letter :
       reader.read_bytes(static_cast<std::size_t>(reader.read_integer(kMostNameBytes))))
    report.name += static_cast<char>(letter);
  const std::int64_t code = reader.read_integer(2 * kWithTopCount - 1);
  const auto kind = static_cast<ReportKind>(code % kWithTopCount);
  reader.require(kind <= ReportKind::bins);
  if (code >= kWithTopCount) {
    sums.ranked = sums.count;
    sums.in_top = reader.read_integer(sums.count);
  }
  if (kind == ReportKind::partial) {
    const std::int64_t measured = reader.read_integer(2);
    sums.has_loss = measured == 1;
    sums.has_accuracy = measured == 2;
  }
  if (kind == ReportKind::numbers) read_number_sums(reader, sums);
  if (kind == ReportKind::classes) read_class_counts(reader, sums, Evaluation::kMostCountedClasses);
  if (kind == ReportKind::scores || kind == ReportKind::bins)
    read_class_counts(reader, sums, Evaluation::kMostScoredClasses);
  if (kind == ReportKind::scores) reader.skip_rest();
  if (kind == ReportKind::bins) read_curves(reader, report);
  if (!reader.is_valid_and_done()) return malformed("an evaluation whose sums are invalid");
  return report;
}

std::size_t SiteReport::most_bytes(std::int64_t classes) noexcept {
  const auto counted = static_cast<std::size_t>(classes <= Evaluation::kMostCountedClasses ? classes : 0);
  const auto scored = static_cast<std::size_t>(classes <= Evaluation::kMostScoredClasses ? classes : 0);
  const std::size_t integers = 6 + 3 * counted + scored * (1 + 3 * kMostRowBins);
  return kMostNameBytes + sizeof(NumberSums) + integers * kMostLebBytes;
}

}  // namespace gossamer
