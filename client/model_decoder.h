#pragma once

#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "client/received_models.h"
#include "compression/pruning/packing.h"

namespace gossamer {

// The reason of the fault for a model whose mask is not held. A client that registers anew is sent it again.
inline constexpr std::string_view kMissingMask = "a pruned model whose mask is not held here";

// The last two masks that the clients of one process have been sent, whoever of them received these. Safe
// from any thread.
class ReceivedMasks {
 public:
  // A mask with the means to read the models under it.
  class Entry {
   public:
    Entry(const Options& options, Packing packing);

    const Packing& packing() const noexcept { return packing_; }
    // The kept values of a model whose payload is MaskedModel::model.
    Result<SharedFloats> receive(const Parcel& models) const;
    void rewind(ClientId client, Round round) const;

   private:
    Packing packing_;
    std::unique_ptr<ReceivedModels> deltas_;  // one of these two is null
    std::unique_ptr<Compressor> down_;
  };

  ReceivedMasks(Options options, std::shared_ptr<const ParameterLayout> layout);

  // The mask that a model of this round brings or names.
  Result<std::shared_ptr<const Entry>> receive(const MaskedModel& model, Round round);
  // The client's server has gone back to this round: later masks and base models are forgotten.
  void rewind(ClientId client, Round round);

 private:
  struct Held {
    Round since;
    std::shared_ptr<const Entry> entry;
  };

  const Options options_;
  const std::shared_ptr<const ParameterLayout> layout_;
  std::mutex mutex_;        // guards what follows
  std::vector<Held> held_;  // the oldest first
};

}  // namespace gossamer
