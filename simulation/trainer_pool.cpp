#include "simulation/trainer_pool.h"

#include <ATen/Parallel.h>

#include <algorithm>

#include "core/logging.h"
#include "core/system/processors.h"
#include "gpu/choice.h"

namespace gossamer {

constexpr int kTrainersPerGpu = 2;  // one works on the host meanwhile

int trainer_threads(const Options& options) {
  const auto asked = static_cast<int>(options.integer("run.threads"));
  if (wanted_gpu(options)) {  // they take turns there, and each holds an update and a compressor's memory
    const int threads = asked > 0 ? std::min(asked, kMostTrainers) : std::min(usable_threads(), kTrainersPerGpu);
    return static_cast<int>(std::clamp<std::int64_t>(options.integer("data.clients"), 1, threads));
  }
  if (asked > kMostTrainers)
    log_warning("run.threads = " + std::to_string(asked) + ": " + std::to_string(kMostTrainers) +
                " run, as many as OpenBLAS serves at once");
  return std::min(asked > 0 ? asked : usable_threads(), kMostTrainers);
}

TrainerPool::TrainerPool(const Options& options, const FederatedData& data, int threads) {
  for (int i = 0; i < threads; ++i) {
    // They are one process, which holds each model once.
    auto received = clients_.empty() ? nullptr : clients_.front()->received();
    clients_.push_back(std::make_unique<Client>(options, data, std::move(received)));
  }
  try {
    for (const auto& client : clients_) threads_.emplace_back([this, &client] { work(*client); });
  } catch (...) {
    close();  // or joining the threads that did start would never end
    throw;
  }
}

TrainerPool::~TrainerPool() { close(); }

void TrainerPool::close() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
    jobs_.clear();
  }
  wake_.notify_all();
}

void TrainerPool::push(std::function<void(Client&)> job) {
  {
    const std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
  }
  wake_.notify_one();
}

void TrainerPool::work(Client& client) {
  for (bool is_first = true;; is_first = false) {
    std::function<void(Client&)> job;
    {
      std::unique_lock lock(mutex_);
      wake_.wait(lock, [this] { return closing_ || !jobs_.empty(); });
      if (closing_) return;
      job = std::move(jobs_.front());
      jobs_.pop_front();
    }
    // Per thread: the pool is the parallelism. Not before all threads have started, since glibc aborts if
    // their stacks leave no memory for libtorch's thread-local variables.
    if (is_first) at::set_num_threads(1);
    job(client);
  }
}

}  // namespace gossamer
