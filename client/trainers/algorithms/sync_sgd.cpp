// Synchronous data-parallel SGD: every step of every peer uses the mean gradient over the batches of all, so
// p peers with batches of b are one process with batches of p * b. Gradients are summed in buckets during the
// backward pass (Li et al.: "PyTorch Distributed: experiences on accelerating data parallel training", VLDB
// 2020); factors of dense layers travel instead where these are short (factor_rule.h).
#include <algorithm>
#include <stdexcept>

#include "client/trainers/local_work.h"
#include "client/trainers/methods.h"
#include "core/checksum.h"
#include "core/cohort/proportional_batches.h"
#include "core/error.h"
#include "core/vectors.h"

namespace gossamer {
namespace {

class SyncSgdTrainer final : public LocalTrainer {
 public:
  SyncSgdTrainer(const Options& options, std::unique_ptr<Model> model)
      : work_(options, std::move(model)),
        steps_(options.integer("client.local_steps")),
        epochs_(options.integer("client.local_epochs")),
        proportional_batch_(ProportionalBatches::batch_of(options)) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    if (task.exchange == nullptr) throw std::logic_error("sync_sgd needs the peers' exchange");
    const auto guard = work_.begin_at(global, task);
    TrainingState none;
    TrainingState& state = task.state == nullptr ? none : *task.state;
    task.exchange->begin_round(task.client, task.round, state);
    work_.resume_optimizer();
    // How many examples stand behind each step, here and elsewhere: batches at the end of an epoch are
    // smaller.
    const std::int64_t size = task.examples->size();
    const ProportionalBatches plan(proportional_batch_ > 0 ? of_all(*task.exchange, size) : std::vector{1.0F},
                                   proportional_batch_);
    task.exchange->allow_factors(!plan.are_needed());
    const std::vector<float> own =
        plan.are_needed() ? work_.draw_in_proportion(plan, steps_ > 0 ? steps_ : steps_of(plan.steps_per_epoch()))
        : steps_ > 0      ? work_.batch_sizes(steps_)
                          : batches_of_epochs(*task.exchange);
    std::vector<float> examples = own;
    check_equal_weights(*task.exchange, global, examples);
    work_.common_steps(*task.exchange, examples, own);
    work_.keep_optimizer();
    work_.end();
    task.exchange->end_round(state);
    average_statistics(*task.exchange, plan.are_needed() ? plan.relative_size(size) : 1);
    return work_.end_with_difference(global);
  }

 private:
  static std::vector<float> of_all(GradientExchange& exchange, std::int64_t own) {
    std::vector<float> all(static_cast<std::size_t>(exchange.world_size()));
    all[static_cast<std::size_t>(exchange.self())] = static_cast<float>(own);
    exchange.sum(all);
    if (!std::ranges::all_of(all, [](float count) { return count >= 0 && count < 1e15F; }))
      throw RunError("a peer claims an impossible number of examples");
    return all;
  }

  std::int64_t steps_of(std::int64_t per_epoch) const {
    if (static_cast<double>(per_epoch) * static_cast<double>(epochs_) >= static_cast<double>(kExact))
      throw RunError("client.local_epochs = " + std::to_string(epochs_) +
                     ": a round of sync_sgd would have 2^24 steps or more; give client.local_steps");
    return per_epoch * epochs_;
  }

  // An epoch has each example once: a peer that has run out adds zeros until the others have too.
  std::vector<float> batches_of_epochs(GradientExchange& exchange) {
    const auto most = static_cast<std::int64_t>(std::ranges::max(of_all(exchange, work_.steps_per_epoch())));
    std::vector<float> all;
    all.reserve(static_cast<std::size_t>(steps_of(most)));
    std::vector<float> epoch = work_.batch_sizes(work_.steps_per_epoch());
    epoch.resize(static_cast<std::size_t>(most));
    for (std::int64_t i = 0; i < epochs_; ++i) all.insert(all.end(), epoch.begin(), epoch.end());
    return all;
  }

  // Sums them over the peers, and beside them a mark of the weights: where each peer makes the products of
  // all, they stay the same on machines of one kind only.
  static void check_equal_weights(GradientExchange& exchange, std::span<const float> weights,
                                  std::vector<float>& examples) {
    const auto peers = static_cast<std::uint64_t>(exchange.world_size());
    const auto mark = static_cast<float>(checksum_of(std::as_bytes(weights)) % (kExact / peers));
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
  void average_statistics(GradientExchange& exchange, double weight) {
    const std::vector<TensorSpec>& tensors = work_.model().layout()->tensors();
    const auto first = std::ranges::find(tensors, TensorRole::buffer, &TensorSpec::role);
    if (first == tensors.end()) return;
    const std::span<float> statistics = work_.model().values().subspan(first->offset);
    scale(statistics, static_cast<float>(weight));
    exchange.sum(statistics);
    const auto peers = static_cast<float>(exchange.world_size());
    for (float& value : statistics) value /= peers;
  }

  static constexpr std::uint64_t kExact = std::uint64_t{1}
                                          << 24U;  // integers up to it are floats, and add up

  LocalWork work_;
  std::int64_t steps_, epochs_, proportional_batch_;
};

}  // namespace

std::unique_ptr<Algorithm> make_sync_sgd(const Options&) { return make_algorithm<SyncSgdTrainer>("sync_sgd"); }

}  // namespace gossamer
