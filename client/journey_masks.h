#pragma once

#include <memory>
#include <optional>

#include "client/model_decoder.h"
#include "compression/structured_updates.h"

namespace gossamer {

// The part of a Journey that only a run with a pruning.method has.
class JourneyMasks {
 public:
  JourneyMasks(Options run, const std::shared_ptr<const ParameterLayout>& layout);

  const Options options;
  std::optional<RandomMasks> random;        // with structured updates, and then the others are null
  std::shared_ptr<ReceivedMasks> received;  // may be shared with other journeys
  std::shared_ptr<const ReceivedMasks::Entry> opened;  // the mask of the last pruned model
  std::shared_ptr<const Mask> encoded;                 // the one that the journey encodes updates for
};

}  // namespace gossamer
