#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/buffers.h"
#include "core/evaluator.h"
#include "core/metrics/row_bins.h"
#include "core/notes/accuracy_report.h"
#include "core/result.h"

namespace gossamer {

// The payload of a client's evaluation, beside its AccuracyReport. Integers are unsigned LEB128:
//
//   length of the name, the name
//   kind: 0, nothing follows; 1, numbers; 2, classes; 4, partial; 5, classes and bins;
//         3, in journals up to release 0.5.0, classes and then scores that are not read
//         plus 8 if the number of labels among the five best guesses comes first
//   partial: 1 if the totals have a loss, plus 2 if they have an accuracy
//   numbers: mean, squares, squared errors and absolute errors (NumberSums), as doubles
//   classes: their number, and per class its examples, predictions and correct predictions
//   bins: the rows; 1 and the AUC as a double, or 0; and per class, but the first of two, the number of its
//         bins, and per bin its edge, positives and negatives
struct SiteReport {
  static constexpr std::size_t kMostNameBytes = 120;
  // The limit on examples, so that the sums of all clients fit into 64 bits, and a bin's count into 32.
  static constexpr std::int64_t kMostExamples = 0xFFFF'FFFF;

  std::string name;  // may be empty
  Evaluation evaluation;
  std::int64_t rows = 0;  // the test examples, each of which may have several labels; 0: as many as labels
  // Set by decode(), in place of the evaluation's scores.
  std::optional<double> auc{};
  std::vector<RowBins> bins{};

  // Returns the payload. Truncates the name to kMostNameBytes, and gives no score: only bins, and the AUC
  // if each class that occurs has at least five rows.
  ByteBuffer encode() const;
  // Decodes an untrusted payload. Returns `malformed` unless it is consistent with itself and with `totals`,
  // which must be sane. An empty payload, as in earlier releases' journals, gives the totals alone.
  static Result<SiteReport> decode(const AccuracyReport& totals, std::span<const std::byte> payload);
  // Returns the size of the longest payload for this number of classes.
  static std::size_t most_bytes(std::int64_t classes) noexcept;
};

}  // namespace gossamer
