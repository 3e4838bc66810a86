#include "core/settings/key_hint.h"

#include <gtest/gtest.h>

namespace gossamer {
namespace {

const std::vector<std::string> kKeys{
    "run.rounds",       "run.seed",          "data.clients",        "data.alpha",      "client.optimizer",
    "client.lr",        "client.batch_size", "client.local_epochs", "client.momentum", "server.lr",
    "server.optimizer", "cohort.size",       "algorithm.fedprox.mu"};

TEST(KeyHint, KnowsWhatOtherFrameworksCallAKey) {
  EXPECT_EQ(nearest_key("client.learning_rate", kKeys), "client.lr");
  EXPECT_EQ(nearest_key("server.learning_rate", kKeys), "server.lr");
  EXPECT_EQ(nearest_key("learning-rate", kKeys), "client.lr");
  EXPECT_EQ(nearest_key("lr", kKeys), "client.lr");
  EXPECT_EQ(nearest_key("run.ROUNDS", {"run.name", "run.rounds"}), "run.rounds");
  EXPECT_EQ(nearest_key("epochs", kKeys), "client.local_epochs");
  EXPECT_EQ(nearest_key("num_clients", kKeys), "data.clients");
  EXPECT_EQ(nearest_key("num_rounds", kKeys), "run.rounds");
  EXPECT_EQ(nearest_key("momentum", kKeys), "client.momentum");
  EXPECT_EQ(nearest_key("batch_size", kKeys), "client.batch_size");
  EXPECT_EQ(nearest_key("alpha", kKeys), "data.alpha");
  EXPECT_EQ(nearest_key("mu", kKeys), "algorithm.fedprox.mu");
}

TEST(KeyHint, FindsTypingErrors) {
  EXPECT_EQ(nearest_key("client.bach_size", kKeys), "client.batch_size");
  EXPECT_EQ(nearest_key("cleint.lr", kKeys), "client.lr");
  EXPECT_EQ(nearest_key("sever.lr", kKeys), "server.lr");
  EXPECT_EQ(nearest_key("data.client", kKeys), "data.clients");
  EXPECT_EQ(nearest_word("fedprx", {"fedavg", "fedprox"}), "fedprox");
  EXPECT_EQ(nearest_word("medain", {"mean", "median"}), "median");
  EXPECT_EQ(nearest_word("x", {}), "");
}

}  // namespace
}  // namespace gossamer
