// Equal random parts: sizes differ by at most one example.
#include "datasets/methods.h"

namespace gossamer {
namespace {

class IidPartition final : public Partition {
 public:
  Division divide(const PartitionTask& task) const override {
    check_enough(task);
    Rng rng(task.seed, Purpose::partition);
    return {equal_sizes(task.examples, task.clients), shuffled_examples(task, rng)};
  }

  std::vector<std::size_t> assign(const PartitionTask& task, std::span<const double> draws) const override {
    const auto sums = running_sums(std::vector<double>(static_cast<std::size_t>(task.clients), 1.0));
    std::vector<std::size_t> clients;
    for (const double draw : draws) clients.push_back(index_at(sums, draw));
    return clients;
  }
};

}  // namespace

std::unique_ptr<Partition> make_iid_partition(const Options&) { return std::make_unique<IidPartition>(); }

}  // namespace gossamer
