#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>

#include "core/accuracy_report.h"
#include "core/buffers.h"
#include "core/evaluator.h"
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
//           2 * (the previous key_of_score(), at first 2^32, minus its own) + (count > 1), and then such a
//           count
struct SiteReport {
  static constexpr std::size_t kMostNameBytes = 120;
  // So that the sums of all clients fit into 64 bits, and a bin's count into 32.
  static constexpr std::int64_t kMostExamples = 0xFFFF'FFFF;

  std::string name;  // may be empty
  Evaluation evaluation;

  // Cuts a longer name, and condenses the histograms.
  ByteBuffer encode() const;
  // From a peer: `malformed` unless the payload agrees with itself and with `totals`, which are sane. An
  // empty payload, as in the journals of earlier releases, gives the totals alone.
  static Result<SiteReport> decode(const AccuracyReport& totals, std::span<const std::byte> payload);
  // The longest payload for data of so many classes.
  static std::size_t most_bytes(std::int64_t classes) noexcept;
};

}  // namespace gossamer
