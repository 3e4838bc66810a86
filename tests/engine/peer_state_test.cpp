#include "peers/peer_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "client/state/state_folder.h"
#include "engine/settings/configuration.h"
#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

using ::testing::Each;

constexpr std::size_t kRingFloats = 4096;

Options ring_with_momentum(int peers, const std::map<std::string, std::string>& more) {
  Options options(full_schema());
  for (const auto& [key, value] : {std::pair{"topology.name", "ring"},
                                   {"client.momentum", "0.9"},
                                   {"client.optimizer_state", "keep"},
                                   {"compression.up", "one_bit"}})
    options.set(key, value);
  for (const auto& [key, value] : more) options.set(key, value);
  options.set("data.clients", std::to_string(peers));
  resolve(options);
  return options;
}

ParameterLayout ring_matrix() { return ParameterLayout({{"weight", {64, 64}, 0, 0, TensorRole::parameter}}); }

// The states of three peers have these values behind their models; returns the state of two.
FloatBuffer of_two_after_three(const std::map<std::string, std::string>& settings, std::size_t floats,
                               std::initializer_list<float> values) {
  std::vector<FloatBuffer> states;
  for (const float value : values) std::fill_n(states.emplace_back(floats, value).begin(), kRingFloats, 7.0F);
  return state_for_new_peer_count(ring_with_momentum(2, settings), ring_matrix(),
                                  {states.begin(), states.end()});
}

TEST(RegroupedPeers, TakeTheMeanOfResidualsAndMomentum) {
  for (const char* method : {"one_bit", "powersgd"}) {
    const std::map<std::string, std::string> settings{{"compression.up", method}};
    const FloatBuffer state = of_two_after_three(
        settings, most_peer_floats(ring_with_momentum(3, settings), ring_matrix()), {1, 2, 6});
    ASSERT_EQ(state.size(), most_peer_floats(ring_with_momentum(2, settings), ring_matrix()));
    EXPECT_THAT(FloatBuffer(state.begin(), state.begin() + kRingFloats), Each(7));
    EXPECT_THAT(FloatBuffer(state.begin() + kRingFloats, state.begin() + 2 * kRingFloats), Each(3));
    EXPECT_THAT(FloatBuffer(state.end() - kRingFloats - 1, state.end()), Each(3));
  }
}

TEST(RegroupedPeers, OfSynchronousSgdKeepTheSumOfResidualsAndTheOneOptimizer) {
  const FloatBuffer state =
      of_two_after_three({{"algorithm.name", "sync_sgd"}}, 3 * kRingFloats + 1, {0, 6, 0});
  EXPECT_THAT(FloatBuffer(state.begin() + kRingFloats, state.begin() + 2 * kRingFloats), Each(3));
  EXPECT_THAT(FloatBuffer(state.begin() + 2 * kRingFloats, state.end()), Each(6));
}

TEST(RegroupedPeers, RefuseStatesWithoutTheirOptimizer) {
  EXPECT_THROW(of_two_after_three({}, kRingFloats + 5, {1, 2, 3}), FileError);
}

TEST(AnnouncedCheckpoints, KeepTheirStatesInAClientsFolder) {
  const TemporaryFolder place;
  StateFolder folder(Options(full_schema()), place.path());
  const auto after = [](Round round) { return ClientState{{}, FloatBuffer(1, static_cast<float>(round))}; };
  for (Round round = 1; round <= 9; ++round) {
    folder.save(0, round, after(round));
    if (round == 3) folder.keep_for_checkpoint(0, round);
  }
  EXPECT_EQ(folder.before(4, 0), after(3));
}

TEST(PeerState, GrowsWithAKeptOptimizer) {
  Options options(full_schema());
  options.set("topology.name", "ring");
  EXPECT_FALSE(peers_show_more(options));
  const std::size_t plain = most_peer_floats(options, ring_matrix());
  options.set("client.momentum", "0.9");
  options.set("client.optimizer_state", "keep");
  EXPECT_TRUE(peers_show_more(options));
  EXPECT_GE(most_peer_floats(options, ring_matrix()), plain + kRingFloats);
}

}  // namespace
}  // namespace gossamer
