#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>

#include "core/notes/notes.h"

namespace gossamer {

// What a server says of the work that it asks for, besides the model. Zero: as configured.
struct WorkTerms {
  static constexpr NoteKind kKind = NoteKind::work_terms;

  // kMeasure: sums over the client's features. kScale: examples are scaled by what the model's place holds.
  static constexpr std::int64_t kTrain = 0, kEvaluate = 1, kMeasure = 2, kScale = 3;
  static constexpr std::int64_t kTrial = 4;    // loss and gradient at a trial point of a line search
  static constexpr std::int64_t kSum = 5;      // a step of a secure sum
  static constexpr std::int64_t kUnmask = 6;   // of two servers, the first one's question to the second
  static constexpr std::int64_t kCalibrate = 12;  // the ranges of the model's values on the client's examples
  static constexpr std::int64_t kQuestion = 13;   // a question in a run without a model
  static constexpr std::int64_t kTasks = 256;  // below it: room for further ones

  std::int64_t task = kTrain;
  // Local steps. In a question: the number of its poll within the phase, which the answer repeats as its
  // sequence.
  std::int64_t steps = 0;
  std::size_t method = 0;  // by which the update is to travel (MessageContext::method)
  double clip_norm = 0;    // of the round (privacy.clipping = adaptive)
  // The round of the run that schedules follow, if it is not the frame's round: that one counts the client's
  // own work outside of lockstep, and its aggregator's rounds in a tree.
  std::int64_t model_round = 0;

  // Whether the client passes over its training examples, which takes a device time and energy.
  bool computes_gradients() const { return task == kTrain || task == kTrial; }
  bool is_sane() const {
    return task >= 0 && task < kTasks && steps >= 0 && std::isfinite(clip_norm) && clip_norm >= 0 &&
           model_round >= 0;
  }
  bool operator==(const WorkTerms&) const = default;
};

// What an update answers to, if not to a request to train.
struct AnswerNote {
  static constexpr NoteKind kKind = NoteKind::answer;

  std::int64_t task = WorkTerms::kTrain;

  bool is_sane() const { return task > 0 && task < WorkTerms::kTasks; }
  bool operator==(const AnswerNote&) const = default;
};

}  // namespace gossamer
