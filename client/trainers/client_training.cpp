#include "client/trainers/client_training.h"

#include <cmath>
#include <string>
#include <utility>

#include "core/checksum.h"
#include "core/logging.h"
#include "datasets/splits/content_split.h"
#include "models/machine_fault.h"
#include "models/torch_reason.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

[[noreturn]] void throw_diverged(const TrainTask& task, const std::string& what) {
  const bool has_target = task.examples && task.examples->shape().has_numbers();
  throw Coded(
      TrainingError(task.client, task.round,
                    divergence(": " + what) + " is not finite; a lower client.lr" +
                        (has_target ? ", data.standardize_target" : "") + " or scaled features may help"),
      {FailureCode::diverged});
}

// Throws if the loss or the host's values are not finite. Values that stay on a GPU are finite.
void check_finite(const TrainTask& task, const Update& update) {
  if (!std::isfinite(update.info.train_loss)) throw_diverged(task, "the loss");
  if (!all_finite(std::as_bytes(std::span(update.values)))) throw_diverged(task, "the update");
}

// Runs `trial`, but ignores device asserts: one example can cause one, which then fails each trial. Only the
// final exit code reports it.
void run_ignoring_device_asserts(const std::function<void()>& trial) {
  try {
    trial();
  } catch (const std::exception& error) {
    if (!is_device_assert(error)) throw;
  }
}

}  // namespace

ClientTraining::ClientTraining(const Options& options, std::unique_ptr<LocalTrainer> trainer,
                               std::function<void()> trial)
    : is_private_(privacy_plan(options).is_private()),
      streams_by_content_(has_noisy_sums(privacy_plan(options).placement) && splits_by_content(options)),
      augmentation_(options),
      trainer_(std::move(trainer)),
      trial_(std::move(trial)) {}

std::uint64_t ClientTraining::stream_of(ClientId client, const FederatedData& data) const {
  return streams_by_content_ ? fingerprint_of(*data.client(client)) : static_cast<std::uint64_t>(client);
}

Result<Update> ClientTraining::attempt(std::span<const float> global, const TrainTask& task) {
  Update update;
  const auto fault = run(task, [&] {
    update = trainer_->train(global, prepared(task));
    if (!is_private_) check_finite(task, update);  // clipping turns a non-finite update into zeros
  });
  if (fault) return *fault;
  return update;
}

std::optional<Fault> ClientTraining::go_on(const TrainTask& task) {
  auto fault = run(task, [&] { trainer_->go_on(prepared(task)); });
  if (!fault || !is_private_) return fault;
  log_warning(fault->reason);
  return std::nullopt;
}

TrainTask ClientTraining::prepared(const TrainTask& task) const {
  TrainTask prepared = task;
  if (streams_by_content_) prepared.stream = fingerprint_of(*task.examples);
  if (!augmentation_.is_none()) prepared.examples = augmentation_.of(task);
  return prepared;
}

std::optional<Fault> ClientTraining::run(const TrainTask& task, const std::function<void()>& work) const {
  try {
    work();
    return std::nullopt;
  } catch (const TrainingError& error) {
    return Fault{FaultKind::failed, error.what(), -1, failure_of(error).code};
  } catch (const Error&) {
    throw;
  } catch (const std::exception& error) {
    if (machine_fault_line(error)) {
      if (!is_private_) throw;
      if (trial_) run_ignoring_device_asserts(trial_);
    }
    return Fault{FaultKind::failed, TrainingError(task.client, task.round, torch_reason(error)).what(), -1,
                 FailureCode::raised};
  }
}

}  // namespace gossamer
