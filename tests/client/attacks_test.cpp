// What bad clients make of honest updates, with trainers that count instead of training.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <cmath>
#include <set>

#include "client/attacks/attack.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using AttackKeys = std::map<std::string, std::string>;

constexpr std::int64_t kAllClients = 20;

// One example, whose label is the client's number modulo the classes.
class OneExample final : public ExampleSet {
 public:
  explicit OneExample(ClientId client) : label_(client % shape().classes) {}
  std::int64_t size() const override { return 1; }
  const ExampleShape& shape() const override {
    static const ExampleShape shape{FeatureKind::reals, {1}, 1, 10};
    return shape;
  }
  using ExampleSet::gather;
  void gather(std::span<const std::int64_t>, float*, std::int64_t* labels) const override {
    *labels = label_;
  }

 private:
  std::int64_t label_;
};

class Data final : public FederatedData {
 public:
  const ExampleShape& shape() const override { return shape_; }
  std::int64_t clients() const override { return kAllClients; }
  std::int64_t examples(ClientId) const override { return 1; }
  std::shared_ptr<const ExampleSet> client(ClientId client) const override {
    return std::make_shared<OneExample>(client);
  }
  std::shared_ptr<const ExampleSet> test() const override { return nullptr; }

 private:
  ExampleShape shape_;
};

// Update: the client's number, counted from 1, its square, and its label.
class CountingTrainer final : public LocalTrainer {
 public:
  explicit CountingTrainer(int& trained) : trained_(trained) {}
  Update train(std::span<const float>, const TrainTask& task) override {
    ++trained_;
    const std::array<std::int64_t, 1> first{0};
    float feature = 0;
    std::int64_t label = 0;
    task.examples->gather(first, &feature, &label);
    const auto number = static_cast<float>(task.client + 1);
    Update update{{{}, {number, number * number, static_cast<float>(label)}}};
    update.info.weight = static_cast<double>(task.client);
    return update;
  }

 private:
  int& trained_;
};

class Attacked {
 public:
  explicit Attacked(const std::string& name, const AttackKeys& keys = {}) {
    auto schema = std::make_shared<OptionSchema>();
    schema->add(integer_option("run.seed", 1, ""));
    schema->add(integer_option("data.clients", kAllClients, ""));
    add_attack_options(*schema);
    Options options(schema);
    options.set("attack.name", name);
    options.set("attack.clients", "6");
    for (const auto& [key, value] : keys) options.set(key, value);
    trainer_ = with_attack(options, data_, std::make_unique<CountingTrainer>(trained));
  }

  Update train(ClientId client, Round round = 1, float model = 0) {
    const std::array<float, 3> global{model, 0, 0};
    return trainer_->train(global, {client, round, data_.client(client)});
  }
  // Those whose update is not the honest one.
  std::set<ClientId> bad() {
    std::set<ClientId> bad;
    for (ClientId client = 0; client < kAllClients; ++client) {
      const auto number = static_cast<float>(client + 1);
      if (train(client).values != FloatBuffer{number, number * number, static_cast<float>(client % 10)})
        bad.insert(client);
    }
    return bad;
  }

  int trained = 0;

 private:
  Data data_;
  std::unique_ptr<LocalTrainer> trainer_;
};

TEST(Attack, IsMadeByAsManyClientsAsAskedForDrawnByTheSeed) {
  std::set<std::set<ClientId>> drawn;
  for (const char* seed : {"1", "2", "3"}) {
    const std::set<ClientId> bad = Attacked("gaussian", {{"run.seed", seed}}).bad();
    EXPECT_EQ(bad.size(), 6U);
    EXPECT_EQ(Attacked("label_flip", {{"run.seed", seed}}).bad(), bad);
    drawn.insert(bad);
  }
  EXPECT_GT(drawn.size(), 1U);
  EXPECT_TRUE(Attacked("none").bad().empty());
  EXPECT_EQ(Attacked("gaussian", {{"attack.clients", "20"}}).bad().size(), 20U);
}

TEST(Attack, ChangesTheUpdateAsItsPaperSays) {
  const std::set<ClientId> bad = Attacked("gaussian").bad();
  const ClientId client = *bad.rbegin();
  const auto number = static_cast<float>(client + 1), label = static_cast<float>(client % 10);
  EXPECT_THAT(Attacked("sign_flip").train(client).values,
              ElementsAre(-4 * number, -4 * number * number, -4 * label));
  EXPECT_THAT(Attacked("label_flip").train(client).values, ElementsAre(number, number * number, 9 - label));
  Attacked noise("gaussian");
  EXPECT_EQ(noise.train(client, 1).values, noise.train(client, 1).values);
  EXPECT_NE(noise.train(client, 1).values, noise.train(client, 2).values);
}

// Mean and deviation are those of the bad clients' honest updates, and each keeps its own weight.
TEST(Attack, EstimatesFromAllBadClientsOncePerModel) {
  const std::set<ClientId> bad = Attacked("gaussian").bad();
  double mean = 0, variance = 0;
  for (const ClientId client : bad) mean += static_cast<double>(client + 1) / 6;
  for (const ClientId client : bad) variance += std::pow(static_cast<double>(client + 1) - mean, 2) / 6;

  Attacked alie("alie"), ipm("ipm");
  for (const ClientId client : bad) {
    const Update update = alie.train(client);
    // 20 clients, 6 of them bad: 5 more have to be further away, 9 of 14 are not, and Phi(0.3661) = 9 / 14.
    EXPECT_NEAR(update.values[0], mean - 0.36611 * std::sqrt(variance), 1e-3);
    EXPECT_EQ(update.info.weight, static_cast<double>(client));
    EXPECT_NEAR(ipm.train(client).values[0], -0.5 * mean, 1e-4);
  }
  EXPECT_EQ(alie.trained, 6);
  alie.train(*bad.begin(), 2);
  EXPECT_EQ(alie.trained, 12);
  alie.train(*bad.begin(), 2, 0.5F);
  EXPECT_EQ(alie.trained, 18) << "another model of the same round";
}

}  // namespace
}  // namespace gossamer
