#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "client/trainers/augmentation.h"
#include "client/trainers/trainer.h"
#include "core/result.h"

namespace gossamer {

// Local training whose failure is that of one client alone: whatever is thrown in it, and an update that is
// not finite, comes out as a Fault with one line that names client, round and cause. Only errors of the whole
// run pass as exceptions: WorkCalledOff, ExchangeBroken, every other Error but TrainingError, and faults of
// the machine. In a private run these may depend on the data, so only the trial's pass. Not thread-safe.
class ClientTraining {
 public:
  // `trial`: training on made-up examples, which throws if the machine fails.
  ClientTraining(const Options& options, std::unique_ptr<LocalTrainer> trainer,
                 std::function<void()> trial = {});

  // For Journey::close(), which keeps the fault of a private run from the server.
  Result<Update> attempt(std::span<const float> global, const TrainTask& task);
  // For callers without a journey: in a private run, zeros_for() the fault.
  Result<Update> train(std::span<const float> global, const TrainTask& task);
  // The fault, if there is one; in a private run it is only logged.
  std::optional<Fault> go_on(const TrainTask& task);

  // The key of a client's random streams: its number, or a checksum of its examples if the server adds the
  // noise to a file's clients. A client less in the file renumbers the others, and must not change their
  // updates.
  std::uint64_t stream_of(ClientId client, const FederatedData& data) const;

 private:
  std::optional<Fault> run(const TrainTask& task, const std::function<void()>& work) const;

  // The task with its examples augmented.
  TrainTask prepared(const TrainTask& task) const;

  bool is_private_;
  bool streams_by_content_;
  Augmentation augmentation_;
  std::unique_ptr<LocalTrainer> trainer_;
  std::function<void()> trial_;
};

}  // namespace gossamer
