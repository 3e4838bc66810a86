#include "client/model_decoder.h"

#include <algorithm>
#include <string>
#include <utility>

#include "comms/codec.h"
#include "compression/pruning/mask_code.h"

namespace gossamer {
namespace {

// Work of the round before, which was called off, may still be opened.
constexpr std::size_t kHeldMasks = 2;

}  // namespace

ReceivedMasks::Entry::Entry(const Options& options, Packing packing) : packing_(std::move(packing)) {
  if (sends_differences(options)) {
    deltas_ = std::make_unique<ReceivedModels>(options, ShardPlan(*packing_.layout(), 1));
  } else {
    down_ = down_compressors().make(options, *packing_.layout());
  }
}

Result<SharedFloats> ReceivedMasks::Entry::receive(const Parcel& models) const {
  if (deltas_) return deltas_->receive(models);
  if (base_of(models.header()) != 0) return malformed("a difference where models travel as a whole");
  const auto content = decode_model(models.first);
  if (!content) return content.fault();
  FloatBuffer values(packing_.layout()->size());
  if (auto read = down_->decompress(content.value(), values); !read) return read.fault();
  return SharedFloats::of(std::move(values));
}

void ReceivedMasks::Entry::rewind(ClientId client, Round round) const {
  if (deltas_) deltas_->rewind(client, round);
}

ReceivedMasks::ReceivedMasks(Options options, std::shared_ptr<const ParameterLayout> layout)
    : options_(std::move(options)), layout_(std::move(layout)) {}

Result<std::shared_ptr<const ReceivedMasks::Entry>> ReceivedMasks::receive(const MaskedModel& model,
                                                                           Round round) {
  const std::lock_guard lock(mutex_);
  for (const Held& held : held_) {
    if (held.entry->packing().id() == model.id) return held.entry;
  }
  if (model.mask.empty()) return malformed(std::string(kMissingMask));
  auto mask = decode_mask(*layout_, model.mask);
  if (!mask) return mask.fault();
  auto entry = std::make_shared<const Entry>(
      options_, Packing(*layout_, std::make_shared<const Mask>(std::move(mask).value())));
  if (entry->packing().id() != model.id) return malformed("a mask under the id of another one");
  held_.insert(std::ranges::upper_bound(held_, round, {}, &Held::since), {round, entry});
  if (held_.size() > kHeldMasks) held_.erase(held_.begin());
  return entry;
}

void ReceivedMasks::rewind(ClientId client, Round round) {
  const std::lock_guard lock(mutex_);
  std::erase_if(held_, [&](const Held& held) { return held.since > round; });
  for (const Held& held : held_) held.entry->rewind(client, round);
}

}  // namespace gossamer
