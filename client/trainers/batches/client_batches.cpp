#include "client/trainers/batches/client_batches.h"

#include <mutex>
#include <string>

#include "core/logging.h"

namespace gossamer {

BatchSettings::BatchSettings(const Options& options)
    : seed(static_cast<std::uint64_t>(options.integer("run.seed"))),
      size(options.integer("client.batch_size")),
      micro_batch(options.integer("client.micro_batch_size")),
      prefetches(options.flag("client.prefetch")) {}

void check_batches(const BatchSettings& settings, Model& model) {
  if (settings.size == 1 && model.smallest_batch() > 1)
    throw ConfigError(
        "client.batch_size = 1: the model has batch norm, which compares the examples of a batch; "
        "expected 0 (all examples of a client), or 2 or more");
  if (settings.micro_batch == 1 && model.smallest_batch() > 1)
    throw ConfigError(
        "client.micro_batch_size = 1: the model has batch norm, which compares the examples of a "
        "micro-batch; expected 2 or more");
}

bool start_batches(Minibatches& batches, const BatchSettings& settings, const TrainTask& task, Model& model) {
  const std::int64_t examples = task.examples->size();
  if (examples == 0) return false;
  // Calls smallest_batch() only if a batch of one can occur, since it may cost a trial pass.
  const std::int64_t smallest =
      Minibatches::leaves_one(examples, settings.size, settings.micro_batch) ? model.smallest_batch() : 1;
  if (examples < smallest) {
    static std::once_flag warned;
    std::call_once(warned, log_warning,
                   "client " + std::to_string(task.client) +
                       " has one example, and the model's batch norm needs two; such a client makes no step");
    return false;
  }
  batches.start(
      task.examples, settings.size,
      Rng(settings.seed, Purpose::shuffle, task.stream_key(), static_cast<std::uint64_t>(task.round)),
      smallest, settings.micro_batch);
  return true;
}

}  // namespace gossamer
