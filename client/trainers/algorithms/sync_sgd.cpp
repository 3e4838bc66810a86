// Synchronous data-parallel SGD: every step of every peer uses the mean gradient over the batches of all, so
// p peers with batches of b are one process with batches of p * b. Gradients are summed in buckets during the
// backward pass (Li et al.: "PyTorch Distributed: experiences on accelerating data parallel training", VLDB
// 2020); factors of dense layers travel instead where these are short (factor_rule.h).
#include <algorithm>
#include <stdexcept>

#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/checksum.h"
#include "core/error.h"

namespace gossamer {
namespace {

class SyncSgdTrainer final : public LocalTrainer {
 public:
  SyncSgdTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        steps_(options.integer("client.local_steps")),
        epochs_(options.integer("client.local_epochs")) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    if (task.exchange == nullptr) throw std::logic_error("sync_sgd needs the peers' exchange");
    work_.begin_at(global, task);
    TrainingState none;
    TrainingState& state = task.state == nullptr ? none : *task.state;
    task.exchange->begin_round(task.client, task.round, state);
    work_.resume_optimizer();
    // How many examples stand behind each step, here and elsewhere: batches at the end of an epoch are
    // smaller.
    const std::vector<float> own = steps_ > 0 ? work_.batch_sizes(steps_) : batches_of_epochs(*task.exchange);
    std::vector<float> examples = own;
    check_equal_weights(*task.exchange, examples);
    work_.common_steps(*task.exchange, examples, own);
    work_.keep_optimizer();
    task.exchange->end_round(state);
    average_statistics(*task.exchange);
    return difference_update(work_, global);
  }

 private:
  // An epoch has each example once: a peer that has run out adds zeros until the others have too.
  std::vector<float> batches_of_epochs(GradientExchange& exchange) {
    std::vector<float> steps(static_cast<std::size_t>(exchange.world_size()));
    steps[static_cast<std::size_t>(exchange.self())] = static_cast<float>(work_.steps_per_epoch());
    exchange.sum(steps);
    const float most = std::ranges::max(steps);
    if (!(most >= 0 && most * static_cast<float>(epochs_) < static_cast<float>(kExact)))
      throw RunError("client.local_epochs = " + std::to_string(epochs_) +
                     ": a round of sync_sgd would have 2^24 steps or more; give client.local_steps");
    std::vector<float> epoch = work_.batch_sizes(work_.steps_per_epoch()), all;
    epoch.resize(static_cast<std::size_t>(most));
    for (std::int64_t i = 0; i < epochs_; ++i) all.insert(all.end(), epoch.begin(), epoch.end());
    return all;
  }

  // Sums them over the peers, and beside them a mark of the weights: where each peer makes the products of
  // all, they stay the same on machines of one kind only.
  void check_equal_weights(GradientExchange& exchange, std::vector<float>& examples) {
    const auto peers = static_cast<std::uint64_t>(exchange.world_size());
    const auto mark = static_cast<float>(checksum_of(std::as_bytes(work_.weights())) % (kExact / peers));
    examples.push_back(mark);
    exchange.sum(examples);
    const float all = examples.back();
    examples.pop_back();
    if (all != mark * static_cast<float>(peers))
      throw RunError(
          "the peers' models have come to differ: their machines multiply differently; "
          "set algorithm.sync_sgd.factors = never");
  }

  // Frozen tensors stay out: their mean would differ from them by rounding.
  void average_statistics(GradientExchange& exchange) {
    const std::vector<TensorSpec>& tensors = work_.model().layout()->tensors();
    const auto first = std::ranges::find(tensors, TensorRole::buffer, &TensorSpec::role);
    if (first == tensors.end()) return;
    const std::span<float> statistics = work_.weights().subspan(first->offset);
    exchange.sum(statistics);
    const auto peers = static_cast<float>(exchange.world_size());
    for (float& value : statistics) value /= peers;
  }

  static constexpr std::uint64_t kExact = std::uint64_t{1}
                                          << 24U;  // integers up to it are floats, and add up

  LocalWork work_;
  std::int64_t steps_, epochs_;
};

}  // namespace

std::unique_ptr<Algorithm> make_sync_sgd(const Options&) { return make_algorithm<SyncSgdTrainer>("sync_sgd"); }

}  // namespace gossamer
