// The part of Journey that only a run with a pruning.method needs.
#include <utility>

#include "client/journey.h"
#include "client/journey_masks.h"
#include "client/update_encoder.h"
#include "core/pruning_plan.h"

namespace gossamer {

JourneyMasks::JourneyMasks(Options run, const std::shared_ptr<const ParameterLayout>& layout)
    : options(std::move(run)) {
  if (pruning_plan(options).prunes()) {
    received = std::make_shared<ReceivedMasks>(options, layout);
  } else {
    random.emplace(options, *layout);
  }
}

void Journey::share_masks(std::shared_ptr<ReceivedMasks> masks) { masking_->received = std::move(masks); }

// Returns the request without its mask. A model is pruned if it has fewer elements than the layout.
Result<Parcel> Journey::take_mask(Assignment& work, const Parcel& models) {
  if (!masking_->received || models.header().elements >= layout_->size()) return models;
  const auto parts = MaskedModel::split(models.first.payload);
  if (!parts) return parts.fault();
  auto entry = masking_->received->receive(parts.value(), work.round);
  if (!entry) return entry.fault();
  masking_->opened = std::move(entry).value();
  work.mask = masking_->opened->packing().mask();
  // A stream of deltas knows a model by its checksum.
  const SharedBytes& model = parts.value().model;
  return Parcel{setup_.received ? make_frame(models.header(), model) : Frame{models.header(), model},
                models.more};
}

// Several assignments may be open, and a server may go back to a dense model.
void Journey::use_mask(const std::shared_ptr<const Mask>& mask) {
  if (!masking_ || masking_->random || mask == masking_->encoded) return;
  masking_->encoded = mask;
  const Options& options = masking_->options;
  const auto packing = mask ? std::make_shared<const Packing>(*layout_, mask) : nullptr;
  if (summing_) {
    summing_->use(options, *layout_, packing);
  } else {
    up_.front() =
        packing ? make_packed_compressor(options, *packing) : make_update_compressor(options, *layout_);
  }
}

}  // namespace gossamer
