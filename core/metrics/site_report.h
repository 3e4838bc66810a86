#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "core/buffers.h"
#include "core/evaluator.h"
#include "core/notes/accuracy_report.h"
#include "core/result.h"

namespace gossamer {

// The payload of a client's evaluation, beside its AccuracyReport. Integers are unsigned LEB128:
//
//   length of the name, the name
//   kind: 0, nothing follows; 1, numbers; 2, classes; 3, classes and scores; 4, partial
//         plus 8 if the number of labels among the five best guesses comes first
//   partial: 1 if the totals have a loss, plus 2 if they have an accuracy
//   numbers: mean, squares, squared errors and absolute errors (NumberSums), as doubles
//   classes: their number, and per class its examples, predictions and correct predictions
//   scores: per class, the histograms of positives and negatives: the number of bins, and per bin
//           2 * (the previous sort_key_of_score(), at first 2^32, minus its own) + (count > 1), and then such
//           a count
struct SiteReport {
  static constexpr std::size_t kMostNameBytes = 120;
  // The limit on examples, so that the sums of all clients fit into 64 bits, and a bin's count into 32.
  static constexpr std::int64_t kMostExamples = 0xFFFF'FFFF;

  std::string name;  // may be empty
  Evaluation evaluation;

  // Returns the payload. Truncates the name to kMostNameBytes, and condenses the histograms.
  ByteBuffer encode() const;
  // Decodes an untrusted payload. Returns `malformed` unless it is consistent with itself and with `totals`,
  // which must be sane. An empty payload, as in earlier releases' journals, gives the totals alone.
  static Result<SiteReport> decode(const AccuracyReport& totals, std::span<const std::byte> payload);
  // Returns the size of the longest payload for this number of classes.
  static std::size_t most_bytes(std::int64_t classes) noexcept;
};

}  // namespace gossamer
