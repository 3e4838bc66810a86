#pragma once

#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "client/updates/journey.h"
#include "compression/pruning/packing.h"
#include "core/tensors/narrow_form.h"
#include "privacy/sum_wire.h"

namespace gossamer {

// A pruning mask, with the decoder for models that are packed under it.
struct ReceivedMask {
  Round since;
  std::shared_ptr<const Packing> packing;
  std::unique_ptr<ReceivedModels> deltas{};  // exactly one of `deltas` and `down` is set
  std::unique_ptr<Compressor> down{};
};

// The last two pruning masks that any client of this process has received. Thread-safe.
class ReceivedMasks {
 public:
  using Entry = std::shared_ptr<const ReceivedMask>;

  ReceivedMasks(Options options, std::shared_ptr<const ParameterLayout> layout);

  // Returns the mask that a model of this round carries or refers to.
  Result<Entry> receive(const MaskedModel& model, Round round);
  // Forgets the masks and base models after `round`, from which the client's server has resumed.
  void rewind(ClientId client, Round round);

 private:
  const Options options_;
  const std::shared_ptr<const ParameterLayout> layout_;
  std::mutex mutex_;         // guards held_
  std::vector<Entry> held_;  // the oldest first
};

// Decodes the model in a server's request: whole, as a delta, or pruned. Use one instance per thread.
class ModelDecoder {
 public:
  // `deltas`: the base models of this process; null unless deltas are sent.
  ModelDecoder(const Options& options, const std::shared_ptr<const ParameterLayout>& layout, ShardPlan plan,
               std::shared_ptr<ReceivedModels> deltas, ModelMemory memory = ModelMemory::journey);

  // Sets the model, mask and packing of `work`, or its content. `phase` is null for training. Returns the
  // request's part for a secure sum, if it has one, with the content that request_digest() takes.
  Result<SumRequest> decode(Parcel request, const PhaseHandler* phase, Assignment& work);
  // Forwarded from the Journey's methods of the same names.
  void rewind(ClientId client, Round round);
  void share_masks(std::shared_ptr<ReceivedMasks> masks) noexcept { masks_ = std::move(masks); }

 private:
  Result<ReceivedMasks::Entry> receive_mask(Frame& request) const;
  Result<SharedFloats> read_whole_model(const Parcel& models, const ReceivedMask* pruned,
                                        FloatBuffer& buffer) const;
  Result<SharedFloats> read_dense_model(const Parcel& models);

  ShardPlan plan_;
  bool has_sums_;
  bool has_settings_, evaluation_has_settings_;
  std::vector<std::unique_ptr<Compressor>> down_;  // downlink decompressors, one per shard
  std::shared_ptr<ReceivedModels> deltas_;
  std::shared_ptr<ReceivedMasks> masks_;  // null unless the model is pruned
  ModelMemory memory_;
  std::optional<NarrowForm> narrow_;  // the 16-bit format, if models stay in it
  FloatBuffer decoded_;
  // The last model decoded into shared memory, for reuse by assignments of the same model.
  struct {
    std::weak_ptr<const void> owner;
    std::span<const float> values;
    std::uint64_t checksum = 0;
  } last_;
};

}  // namespace gossamer
