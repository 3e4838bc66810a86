#include <map>

#include "client/attacks/attack.h"

namespace gossamer {
namespace {

class AttackedTrainer final : public LocalTrainer {
 public:
  AttackedTrainer(const Options& options, const FederatedData& data, std::unique_ptr<LocalTrainer> honest)
      : data_(data), attackers_(options, attacks().make(options)), honest_(std::move(honest)) {}

  Update train(std::span<const float> global, const TrainTask& task) override {
    if (!attackers_.clients().contains(task.client)) return honest_->train(global, task);
    Update update;
    if (attackers_.attack().estimates()) {
      if (!attackers_.has_estimate(task.round, global)) estimate(global, task);
      update.info = infos_.at(task.client);
      update.values.resize(global.size());
    } else {
      update = honest_->train(global, with_attack_data(task));
      update.bring_to_host();
    }
    attackers_.forge(update.values, task.client, task.round);
    return update;
  }

  void go_on(const TrainTask& task) override {
    honest_->go_on(attackers_.clients().contains(task.client) ? with_attack_data(task) : task);
  }

 private:
  TrainTask with_attack_data(TrainTask task) const {
    task.examples = attackers_.attack().examples(std::move(task.examples));
    return task;
  }

  // Trains honestly for all attackers. The estimate is the same for each, so a thread computes it once.
  void estimate(std::span<const float> global, const TrainTask& task) {
    attackers_.estimate(task.round, global, [&](ClientId client) {
      TrainTask other = task;
      other.client = client;
      other.is_late = {};  // no deadline, or the estimate would depend on which attacker computes it
      other.examples = data_.client(client);
      Update update = honest_->train(global, other);
      update.bring_to_host();
      infos_[client] = update.info;
      return std::move(update.values);
    });
  }

  const FederatedData& data_;
  Attackers attackers_;
  std::unique_ptr<LocalTrainer> honest_;
  std::map<ClientId, UpdateInfo> infos_;
};

}  // namespace

std::unique_ptr<LocalTrainer> with_attack(const Options& options, const FederatedData& data,
                                          std::unique_ptr<LocalTrainer> honest) {
  if (!attacks().make(options)) return honest;
  return std::make_unique<AttackedTrainer>(options, data, std::move(honest));
}

}  // namespace gossamer
