#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "client/trainers/batches/augmentation.h"
#include "client/trainers/trainer.h"
#include "core/result.h"

namespace gossamer {

// Runs local training and confines failures to one client: an exception, or an update that is not finite,
// becomes a Fault whose one line names client, round and cause. Only errors of the whole run propagate:
// WorkCalledOff, ExchangeBroken, every other Error but TrainingError, and machine faults. In a private run
// machine faults may depend on the data, so only those of `trial` propagate. Not thread-safe.
class ClientTraining {
 public:
  // `trial` trains on synthetic examples, and throws if the machine fails.
  ClientTraining(const Options& options, std::unique_ptr<LocalTrainer> trainer,
                 std::function<void()> trial = {});

  // Trains, and returns any fault unchanged, for Journey::close(), which hides it in a private run.
  Result<Update> attempt(std::span<const float> global, const TrainTask& task);
  // Continues training after the update was sent. Returns any fault; a private run only logs it.
  std::optional<Fault> go_on(const TrainTask& task);

  // Returns the id of a client's random streams: its number, or a checksum of its examples if the server adds
  // the noise to a file's clients. Removing a client renumbers the others, and must not change their updates.
  std::uint64_t stream_of(ClientId client, const FederatedData& data) const;

 private:
  std::optional<Fault> run(const TrainTask& task, const std::function<void()>& work) const;

  // Returns the task with its examples augmented.
  TrainTask prepared(const TrainTask& task) const;

  bool is_private_;
  bool streams_by_content_;
  Augmentation augmentation_;
  std::unique_ptr<LocalTrainer> trainer_;
  std::function<void()> trial_;
};

}  // namespace gossamer
