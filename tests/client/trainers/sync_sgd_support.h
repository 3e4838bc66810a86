#pragma once

#include <gtest/gtest.h>

#include <thread>

#include "client/trainers/exchange/gradient_exchange.h"
#include "comms/topologies/topology.h"
#include "support.h"

namespace gossamer::testing {

using Settings = std::vector<std::pair<std::string, std::string>>;

inline std::unique_ptr<Topology> topology_named(const std::string& name) {
  auto schema = std::make_shared<OptionSchema>();
  schema->add(integer_option("run.seed", 1, ""));
  add_methods(*schema, topologies().describe());
  Options options(schema);
  options.set("topology.name", name);
  return topologies().make(options);
}

// Peers whose batches together are one batch of another process: `sizes[k]` examples each, all in every step.
struct Together {
  std::vector<std::int64_t> sizes;
  Settings given;  // of the trainers, besides the algorithm
  std::string factors = "auto";
  std::int64_t batch_size = 0;  // 0: all; otherwise at least the largest of `sizes`
  int rounds = 1;               // of the peers; one process makes all steps in one

  std::shared_ptr<const ExampleSet> part(std::size_t peer) const {
    return patterns(sizes[peer], 100 + static_cast<std::uint64_t>(peer));
  }
  std::shared_ptr<const ExampleSet> whole() const {
    std::vector<float> features;
    std::vector<std::int64_t> labels;
    for (std::size_t peer = 0; peer < sizes.size(); ++peer) {
      const auto examples = part(peer);
      const auto count = static_cast<std::size_t>(examples->size());
      std::vector<std::int64_t> indices(count);
      std::iota(indices.begin(), indices.end(), 0);
      std::vector<float> more(count * 784);
      std::vector<std::int64_t> classes(count);
      examples->gather(indices, more.data(), classes.data());
      features.insert(features.end(), more.begin(), more.end());
      labels.insert(labels.end(), classes.begin(), classes.end());
    }
    return std::make_shared<MemorySet>(patterns(1, 1)->shape(), std::move(features), std::move(labels));
  }

  Update train(const std::string& algorithm, std::shared_ptr<const ExampleSet> examples, ClientId client,
               GradientExchange* exchange) const {
    Settings all = given;
    const int own_rounds = exchange == nullptr ? 1 : rounds;
    all.insert(all.end(), {{"algorithm.name", algorithm},
                           {"client.local_steps", std::to_string(4 * rounds / own_rounds)},
                           {"client.batch_size", "0"}});
    if (exchange != nullptr) {
      all.back().second = std::to_string(batch_size);
      all.emplace_back("data.clients", std::to_string(sizes.size()));
      all.emplace_back("algorithm.sync_sgd.factors", factors);
    }
    const Options options = make_options(all);
    auto model = make_model(options, examples->shape());
    const std::vector<float> start(model->values().begin(), model->values().end());
    const auto trainer = algorithms().make(options)->make_trainer(options, std::move(model));
    TrainingState state;
    TrainTask task{client, 1, std::move(examples), &state};
    task.exchange = exchange;
    Update update = trainer->train(start, task);
    std::vector<float> global = start;
    for (; task.round < own_rounds;) {
      for (std::size_t i = 0; i < global.size(); ++i) global[i] += update.values[i];
      ++task.round;
      update = trainer->train(global, task);
    }
    for (std::size_t i = 0; i < global.size(); ++i) update.values[i] += global[i] - start[i];
    return update;
  }

  // What this peer's update is; all peers call it at the same time.
  Update train_peer(AllReduce& all_reduce, const Topology& topology, std::size_t bucket_floats,
                    std::shared_ptr<GradientMeans> means = nullptr) const {
    const auto self = static_cast<std::size_t>(all_reduce.self());
    FactorRule rule;
    if (factors != "never") rule = {sizes.size(), static_cast<std::size_t>(batch_size), factors == "shorter"};
    const ExchangeSettings settings{.bucket_floats = bucket_floats, .factors = rule, .means = std::move(means)};
    GradientExchange exchange(all_reduce, topology, settings, [](int turns) {
      if (turns > 100) std::this_thread::yield();
    });
    return train("sync_sgd", part(self), static_cast<ClientId>(self), &exchange);
  }
  Update train_alone() const { return train("fedavg", whole(), 0, nullptr); }
};

inline void expect_close(std::span<const float> a, std::span<const float> b) {
  ASSERT_EQ(a.size(), b.size());
  float worst = 0, largest = 0;
  for (std::size_t i = 0; i < a.size(); ++i) {
    worst = std::max(worst, std::abs(a[i] - b[i]));
    largest = std::max(largest, std::abs(b[i]));
  }
  EXPECT_GT(largest, 1e-3F);
  EXPECT_LE(worst, 1e-6F);
}

}  // namespace gossamer::testing
