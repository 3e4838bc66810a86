#include "engine/settings/configuration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <string>

#include "client/descriptions.h"
#include "core/settings/described_registry.h"
#include "core/settings/ini.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::ThrowsMessage;

testing::GivenKeys keys_for(const AlgorithmRules& algorithm) {
  using Needs = AlgorithmTraits::Needs;
  const char* topology = "parameter_server";
  if (algorithm.traits.needs == Needs::summing_peers) topology = "ring";
  if (algorithm.traits.needs == Needs::neighbours) topology = "gossip";
  return {{"algorithm.name", algorithm.info.name}, {"topology.name", topology}};
}

TEST(Configuration, NeedsNeitherLibtorchNorPictureLibraries) {
  static_cast<void>(testing::resolved_for(RunsIn::zmq, {}));
  std::ifstream file("/proc/self/maps");
  const std::string loaded(std::istreambuf_iterator<char>(file), {});
  ASSERT_THAT(loaded, HasSubstr("libc."));
  for (const char* library : {"libtorch", "libc10", "libjpeg", "libpng", "libtiff", "libwebp", "libstb"})
    EXPECT_THAT(loaded, Not(HasSubstr(library)));
}

TEST(Configuration, AppliesPresetsWithoutTrainers) {
  const Options options = testing::resolved_for(RunsIn::zmq, {{"algorithm.name", "diloco"}});
  EXPECT_EQ(options.text("server.optimizer"), "momentum");
  EXPECT_EQ(options.text("client.optimizer"), "adamw");
  EXPECT_THAT(
      [] {
        testing::resolved_for(RunsIn::zmq, {{"algorithm.name", "fedsgd"}, {"client.batch_size", "5"}});
      },
      ThrowsMessage<ConfigError>(HasSubstr("fedsgd means client.batch_size = 0")));
}

// A site resolves what its server has resolved.
TEST(Configuration, EveryAlgorithmResolvesToTheSameAgain) {
  for (const AlgorithmRules& algorithm : algorithm_rules()) {
    const Options first = testing::resolved_for(RunsIn::zmq, keys_for(algorithm));
    testing::GivenKeys written;
    for (const IniEntry& entry : parse_ini(first.to_ini(), "config.ini"))
      written.emplace_back(entry.key, entry.value);
    const Options second = testing::resolved_for(RunsIn::zmq, written);
    EXPECT_EQ(second.to_ini(), first.to_ini()) << algorithm.info.name;
    EXPECT_EQ(second.digest(), first.digest()) << algorithm.info.name;
  }
}

TEST(Configuration, DescriptionsAndFactoriesHaveToMatch) {
  const MethodGroup group{"numbers", "number.name", "one", "", {{"one", "", "", {}}}};
  const auto one = [](const Options&) { return std::make_unique<int>(1); };
  EXPECT_EQ(*with_factories<int>(group, {{"one", one}}).make_default("one"), 1);
  EXPECT_THROW(with_factories<int>(group, {{"two", one}}), std::logic_error);
  EXPECT_THROW(with_factories<int>(group, {{"one", one}, {"two", one}}), std::logic_error);
}

}  // namespace
}  // namespace gossamer
