#include "peers/peer_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "client/state/client_states.h"
#include "client/state/loop_state.h"
#include "client/state/state_folder.h"
#include "compression/compressor.h"
#include "engine/settings/configuration.h"
#include "peers/flat_states.h"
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

// The states of three peers have these values beside their models; returns the state of two.
TrainingState of_two_after_three(const std::map<std::string, std::string>& settings, std::size_t residual,
                                 std::initializer_list<float> values) {
  StoredPeers states;
  for (const float value : values) {
    states.try_emplace(std::ssize(states), TrainingState{{Kept::model, FloatBuffer(kRingFloats, 7)},
                                                         {Kept::residual, FloatBuffer(residual, value)},
                                                         {Kept::moments, FloatBuffer(kRingFloats, value)}});
  }
  return state_for_new_peer_count(ring_with_momentum(2, settings), ring_matrix(), states);
}

TEST(RegroupedPeers, TakeTheMeanOfResidualsAndMomentum) {
  for (const char* method : {"one_bit", "powersgd"}) {
    const std::map<std::string, std::string> settings{{"compression.up", method}};
    const std::size_t floats =
        up_compressors().make(ring_with_momentum(3, settings), ring_matrix())->state_floats();
    TrainingState state = of_two_after_three(settings, floats, {1, 2, 6});
    ASSERT_EQ(state[Kept::residual].size(), floats);
    EXPECT_THAT(state[Kept::model], Each(7));
    EXPECT_THAT(std::span(state[Kept::residual]).first(kRingFloats), Each(3));
    EXPECT_EQ(state[Kept::moments], FloatBuffer(kRingFloats, 3));
  }
}

TEST(RegroupedPeers, OfSynchronousSgdKeepTheSumOfResidualsAndTheOneOptimizer) {
  TrainingState state = of_two_after_three({{"algorithm.name", "sync_sgd"}}, kRingFloats, {0, 6, 0});
  EXPECT_EQ(state[Kept::residual], FloatBuffer(kRingFloats, 3));
  EXPECT_EQ(state[Kept::moments], FloatBuffer(kRingFloats, 6));
}

TEST(RegroupedPeers, RefuseResidualsOfAnotherModel) {
  EXPECT_THROW(of_two_after_three({}, 5, {1, 2, 3}), FileError);
}

TEST(PeerState, KeepsItsNamesOnTheWireAndInCheckpoints) {
  const TrainingState state{
      {Kept::model, FloatBuffer(kRingFloats, 7)}, {Kept::steps, {3}}, {Kept::residual, {1, 2}}};
  FloatBuffer wire = join_peer_state(views_of(state));
  CheckpointWriter writer;
  save_peer_state(writer, 12, split_peer_state(wire, kRingFloats).value());
  const ByteBuffer file = writer.encode();
  EXPECT_EQ(read_peer_states(CheckpointReader(file, "file"), ring_with_momentum(2, {}), ring_matrix()),
            (StoredPeers{{12, state}}));

  EXPECT_FALSE(split_peer_state(std::span(wire).first(wire.size() - 1), kRingFloats));
  EXPECT_FALSE(split_peer_state(std::span(wire).first(5), kRingFloats));
  for (std::size_t digit = 0; digit < 3; ++digit) {
    for (const float wrong : {-1.0F, 0.5F, 100.0F, 1e30F, std::numeric_limits<float>::quiet_NaN()}) {
      FloatBuffer damaged = wire;
      damaged[kRingFloats + digit] = wrong;
      EXPECT_FALSE(split_peer_state(damaged, kRingFloats)) << digit << ' ' << wrong;
    }
  }
}

TEST(PeerState, OfOneVectorGetsItsNames) {
  const auto named = [](const char* form, FloatBuffer residual) {
    FloatBuffer flat(kRingFloats, 7);
    flat.append_range(residual);
    flat.resize(flat.size() + kRingFloats, 2);
    flat.push_back(30);
    CheckpointWriter writer;
    writer.add_floats("peer 0", flat);
    const ByteBuffer file = writer.encode();
    const Options options =
        ring_with_momentum(2, {{"algorithm.name", "sync_sgd"}, {"compression.all_reduce", form}});
    return read_peer_states(CheckpointReader(file, "file"), options, ring_matrix()).at(0);
  };
  const FloatBuffer ones(kRingFloats, 1);
  const auto with = [&](Kept name) {
    return TrainingState{{Kept::model, FloatBuffer(kRingFloats, 7)},
                         {Kept::moments, FloatBuffer(kRingFloats, 2)},
                         {Kept::steps, {30}},
                         {name, ones}};
  };
  EXPECT_EQ(named("gather", ones), with(Kept::residual));
  EXPECT_EQ(named("auto", ones), with(Kept::part_residuals));
  FloatBuffer marked(kRingFloats + 1, 1);
  marked.front() = -0x1.5a5a5ap127F;
  EXPECT_EQ(named("auto", marked), with(Kept::short_part_residuals));
  marked.front() = -0x1.6b6b6cp127F;
  marked.resize(2 * kRingFloats, 0);
  EXPECT_EQ(named("auto", marked), with(Kept::residual));
}

// The second of three chunks ends with a short piece of the second tensor.
TEST(PeerState, OfOneVectorMayLackShortPiecesOrBeOfAGather) {
  const ParameterLayout layout(
      {{"first", {20, 30}, 0, 0, TensorRole::parameter}, {"second", {20, 20}, 0, 0, TensorRole::parameter}});
  const Options options = ring_with_momentum(3, {{"client.momentum", "0"},
                                                 {"client.optimizer_state", "reset"},
                                                 {"compression.min_size", "256"},
                                                 {"compression.all_reduce", "reduce_scatter"}});
  const auto named = [&](std::size_t residual) {
    TrainingState state = name_flat_state(FloatBuffer(1000 + residual, 1), options, layout, 3);
    state.erase(Kept::model);
    return state;
  };
  EXPECT_EQ(named(1001), (TrainingState{{Kept::residual, FloatBuffer(1000, 1)}}));
  EXPECT_EQ(named(1000), (TrainingState{{Kept::gathered_residual, FloatBuffer(1000, 1)}}));
  const std::size_t cut_off = ShardPlan(layout, 3).range(2).begin - 600;
  FloatBuffer expected(1000, 1);
  std::fill_n(expected.begin() + 600, cut_off, 0.0F);
  EXPECT_EQ(named(1000 - cut_off), (TrainingState{{Kept::residual, expected}}));
}

TEST(NumberedVectors, GetTheirNames) {
  const auto named = [](const char* algorithm, bool is_personal, const std::vector<FloatBuffer>& vectors,
                        const FloatBuffer& residual = {}) {
    const std::array<ClientId, 1> clients{4};
    const std::array<std::uint64_t, 1> counts{vectors.size()};
    CheckpointWriter writer;
    writer.add_array<ClientId>("clients", clients);
    writer.add_array<std::uint64_t>("client vectors", counts);
    for (std::size_t i = 0; i < vectors.size(); ++i)
      writer.add_floats("client 4 " + std::to_string(i), vectors[i]);
    if (!residual.empty()) writer.add_floats("client 4 residual", residual);
    const ByteBuffer file = writer.encode();
    Options options(full_schema());
    options.set("algorithm.name", algorithm);
    TensorSpec tensor{"weight", {1}, 0, 0, TensorRole::parameter};
    tensor.personal = is_personal;
    ClientStates states;
    states.load(CheckpointReader(file, "file"), options, ParameterLayout({tensor}));
    return states.copy(4).training;
  };
  EXPECT_EQ(named("fedavg", true, {{1}, {2}, {3}, {4}}),
            (TrainingState{{Kept::moments, {1, 2}}, {Kept::steps, {3}}, {Kept::personal_layers, {4}}}));
  EXPECT_EQ(named("eamsgd", false, {{1}, {2}}), (TrainingState{{Kept::model, {1}}, {Kept::velocity, {2}}}));
  EXPECT_EQ(named("feddyn", false, {{1}}, {-0x1.7c7c7cp127F, 5}),
            (TrainingState{{Kept::update_sum, {1}}, {Kept::replaced_residual, {5}}}));
  TrainingState of_loop;
  set_loop_state(of_loop, "bytes");
  EXPECT_EQ(named("fedavg", true, {of_loop[Kept::loop]}), of_loop);
}

TEST(AnnouncedCheckpoints, KeepTheirStatesInAClientsFolder) {
  const TemporaryFolder place;
  StateFolder folder(Options(full_schema()), place.path());
  const auto after = [](Round round) { return ClientState{{}, FloatBuffer(1, static_cast<float>(round))}; };
  for (Round round = 1; round <= 9; ++round) {
    folder.save(0, round, after(round));
    if (round == 3) folder.keep_for_checkpoint(0, round);
  }
  EXPECT_EQ(folder.before(4, 0, ring_matrix()), after(3));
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
