// Rounds of a pruned model, through the real coordinator and real journeys.
#include <gmock/gmock.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <set>

#include "client/updates/journey.h"
#include "client/updates/model_decoder.h"
#include "comms/codec.h"
#include "comms/messages/final_model.h"
#include "server/keeper/best_round.h"
#include "server/server_coordinator.h"
#include "tests/server/pruning_support.h"

namespace gossamer {
namespace {

constexpr std::size_t kPrunedFloats = 16 * 32 + 16 + 4 * 16 + 4, kKeptFloats = 128 + 16 + 16 + 4;

// Each client has a process of its own, and adds to every value, as a loop that ignores the mask does.
class PrunedRun {
 public:
  struct Sent {
    Round round;
    ClientId client;
    std::size_t bytes, counted;
    bool has_mask;
  };

  explicit PrunedRun(PruningKeys keys) : options(with_defaults(std::move(keys))) { restart_all(); }

  void restart_all() {
    sites_.clear();
    coordinator = make_server_coordinator(options, initial);
    if (!checkpoint_.empty()) coordinator->restore(CheckpointReader(checkpoint_, "the checkpoint"));
    events_.clear();
    for (ClientId client = 0; client < coordinator->population(); ++client)
      events_.emplace_back(Joined{client});
  }

  void restart(ClientId client) {
    sites_.erase(client);
    events_.emplace_front(Joined{client});
  }

  // Until this round is committed.
  void run(Round last) {
    while (!events_.empty() && coordinator->version() < last) {
      Event event = std::move(events_.front());
      events_.pop_front();
      for (const Action& action : coordinator->handle(std::move(event), 0)) perform(action);
    }
  }

  std::size_t zeros() const { return static_cast<std::size_t>(std::ranges::count(values(), 0.0F)); }
  const FloatBuffer& values() const { return coordinator->model()->values; }

  const Options options;
  const std::shared_ptr<const Parameters> initial = random_layers({{"fc1", {16, 32}}, {"fc2", {4, 16}}});
  std::unique_ptr<ServerCoordinator> coordinator;
  std::function<void(Frame&)> on_request = [](Frame&) {};
  std::vector<Sent> sent;
  std::map<Round, std::size_t> update_bytes;
  std::vector<std::string> faults;
  std::optional<Finish> end;

 private:
  static Options with_defaults(PruningKeys keys) {
    keys.insert({{"pruning.method", "magnitude"},
                 {"pruning.sparsity", "0.75"},
                 {"pruning.start_round", "0"},
                 {"pruning.end_round", "4"},
                 {"pruning.cuts", "2"},
                 {"run.rounds", "12"},
                 {"data.clients", "4"},
                 {"cohort.fraction", "1"},
                 {"compression.min_size", "16"}});
    return pruning_options(keys);
  }

  void perform(const Action& action) {
    if (const auto* send = std::get_if<SendModel>(&action)) {
      for (const ClientId client : send->clients) ask(*send, client);
    } else if (std::holds_alternative<Commit>(action)) {
      CheckpointWriter writer;
      coordinator->save(writer);
      checkpoint_ = writer.encode();
      events_.emplace_back(Committed{0.5});
    } else if (const auto* finish = std::get_if<Finish>(&action)) {
      end = *finish;
    }
  }

  void ask(const SendModel& send, ClientId client) {
    Frame request = encode_model(0, send.round, client, send.base(), send.model, send.terms);
    if (send.terms.task == WorkTerms::kTrain) {
      const bool has_mask =
          send.model.elements < kPrunedFloats && !MaskedModel::split(request.payload).value().mask.empty();
      const std::size_t bytes = request.payload.size();
      sent.push_back({send.round, client, bytes, bytes - send.repeated_bytes, has_mask});
      on_request(request);
    }
    Journey& journey = sites_.try_emplace(client, options, initial->layout).first->second;
    const auto opened = journey.open({request, {}}, &states_[client]);
    if (!opened) return faults.push_back(opened.fault().reason);
    const auto* work = std::get_if<Assignment>(&opened.value());
    const Parcel answer =
        work != nullptr ? journey.close(*work, update_for(*work)).value() : std::get<Parcel>(opened.value());
    if (work != nullptr) update_bytes[send.round] = answer.first.payload.size();
    events_.emplace_back(Arrived{decode_update(answer).value()});
  }

  static Update update_for(const Assignment& work) {
    Update update{{{.weight = 1}, FloatBuffer(kPrunedFloats)}};
    for (std::size_t i = 0; i < kPrunedFloats; ++i) {
      update.values[i] = 0.01F * static_cast<float>(1 + work.client) - work.model.values[i] / 64;
      EXPECT_TRUE(!work.mask || work.mask->flags()[i] != 0 || work.model.values[i] == 0);
    }
    return update;
  }

  std::deque<Event> events_;
  std::map<ClientId, Journey> sites_;
  std::map<ClientId, ClientState> states_;
  ByteBuffer checkpoint_;
};

TEST(PrunedRounds, EachClientGetsEachMaskOnceAndOnlyKeptValuesTravel) {
  PrunedRun run(PruningKeys{{"cohort.fraction", "0.5"}});
  run.run(12);
  std::set<std::pair<bool, ClientId>> told;
  for (const auto& sent : run.sent) {
    EXPECT_EQ(sent.has_mask, sent.round > 2 && told.emplace(sent.round > 4, sent.client).second);
    if (sent.round > 4 && !sent.has_mask) {
      EXPECT_EQ(sent.bytes, kKeptFloats * sizeof(float) + 40);
    }
  }
  EXPECT_EQ(run.update_bytes[2], kPrunedFloats * sizeof(float));
  EXPECT_EQ(run.update_bytes[12], kKeptFloats * sizeof(float) + 8);
  EXPECT_THAT(run.faults, ::testing::IsEmpty());
}

const std::map<std::string, PruningKeys> kPrunedWith{
    {"plain", {{"cohort.fraction", "0.5"}}},
    {"adam", {{"server.optimizer", "adam"}}},
    {"deltas", {{"compression.up", "one_bit"}, {"compression.down", "one_bit"}}},
    {"sums", {{"privacy.secure_aggregation", "bonawitz"}, {"compression.up", "random_k"}}},
    {"summed_deltas", {{"privacy.secure_aggregation", "bonawitz"}, {"compression.down", "qsgd"}}},
    {"server_noise",
     {{"privacy.mechanism", "gaussian"},
      {"privacy.placement", "central"},
      {"privacy.clip_norm", "1"},
      {"privacy.noise_multiplier", "1"},
      {"privacy.insecure_seed", "1"},
      {"server.optimizer", "momentum"}}},
    {"client_noise",
     {{"privacy.mechanism", "gaussian"},
      {"privacy.placement", "client"},
      {"privacy.clip_norm", "1"},
      {"privacy.noise_multiplier", "1"},
      {"privacy.insecure_seed", "1"}}}};

class PrunedWith : public ::testing::TestWithParam<std::string> {};

TEST_P(PrunedWith, NothingRevivesAndARestartChangesNothing) {
  PrunedRun straight(kPrunedWith.at(GetParam())), resumed(kPrunedWith.at(GetParam()));
  straight.run(4);
  const FloatBuffer cut = straight.values();
  straight.run(12);
  ASSERT_EQ(straight.coordinator->version(), 12);
  EXPECT_EQ(straight.zeros(), kPrunedFloats - kKeptFloats);
  for (std::size_t i = 0; i < cut.size(); ++i) EXPECT_EQ(cut[i] == 0, straight.values()[i] == 0);
  EXPECT_NE(cut, straight.values());
  EXPECT_LT(straight.update_bytes[12], straight.update_bytes[1]);

  for (const Round round : {1, 2, 3, 7}) {
    resumed.run(round);
    resumed.restart_all();
  }
  resumed.run(12);
  EXPECT_EQ(resumed.values(), straight.values());
  if (sends_differences(straight.options)) return;  // a restart sends whole models
  const auto counted = [](const PrunedRun& run) {
    std::map<std::pair<Round, ClientId>, std::size_t> bytes;
    for (const auto& sent : run.sent) bytes[{sent.round, sent.client}] = sent.counted;
    return bytes;
  };
  EXPECT_EQ(counted(resumed), counted(straight));
}

INSTANTIATE_TEST_SUITE_P(Features, PrunedWith,
                         ::testing::Values("plain", "adam", "deltas", "sums", "summed_deltas", "server_noise",
                                           "client_noise"),
                         [](const auto& named) { return named.param; });

TEST(PrunedRounds, AClientThatReturnsGetsTheMaskAgain) {
  PrunedRun straight(PruningKeys{}), run(PruningKeys{});
  straight.run(12);
  run.run(7);
  run.restart(2);
  run.run(12);
  for (const auto& sent : run.sent) {
    if (sent.round > 5) {
      EXPECT_EQ(sent.has_mask, sent.round == 8 && sent.client == 2);
    }
  }
  EXPECT_EQ(run.values(), straight.values());
}

TEST(PrunedRounds, AClientWithoutTheMaskSaysSo) {
  PrunedRun run(PruningKeys{});
  Frame last;
  run.on_request = [&](Frame& request) { last = request; };
  run.run(7);
  Journey fresh(run.options, run.initial->layout);
  EXPECT_EQ(fresh.open({last, {}}, nullptr).fault().code, FailureCode::missing_mask);
}

TEST(PrunedRounds, AClientThatIsGivenAnotherMaskIsNotInTheSecureSum) {
  PrunedRun run(PruningKeys{{"privacy.secure_aggregation", "bonawitz"}});
  run.run(4);
  const FloatBuffer before = run.values();
  run.on_request = [&](Frame& request) {
    if (request.header.client != 1) return;
    Mask::Flags flags(kPrunedFloats);
    std::ranges::transform(before, flags.begin(), [](float value) { return value != 0 ? 1 : 0; });
    std::iter_swap(std::ranges::find(flags, 0), std::ranges::find(flags, 1));
    const Packing other(*run.initial->layout, std::make_shared<const Mask>(flags));
    const SharedBytes model = MaskedModel::split(request.payload).value().model;
    request = make_frame(request.header, other.with_mask({kKeptFloats, model}).payload);
  };
  run.run(5);
  EXPECT_THAT(run.faults, ::testing::IsEmpty());
  const float mean_of_others = 0.01F * (1 + 3 + 4) / 3;
  EXPECT_NEAR(run.values().back(), before.back() + mean_of_others - before.back() / 64, 1e-5);
}

TEST(PrunedRounds, NoDenserModelIsTheBestOrReachesTheTarget) {
  PrunedRun run(PruningKeys{{"run.target_accuracy", "0.4"}});
  run.run(12);
  ASSERT_TRUE(run.end);
  EXPECT_EQ(run.end->reason, "target_accuracy");
  EXPECT_EQ(run.coordinator->version(), 4);

  BestRound best(run.options);
  RoundMetrics metrics;
  for (metrics.round = 1; metrics.round <= 6; ++metrics.round) {
    metrics.test_accuracy = 1 / static_cast<double>(metrics.round);
    best.add(metrics);
  }
  EXPECT_EQ(best.best().round, 4);
}

TEST(PrunedRounds, TheFinalModelTravelsWithoutItsZeros) {
  PrunedRun run(PruningKeys{});
  run.run(4);
  Frame frame = encode_pruned_final_model(0, {{nullptr, run.values()}, 4});
  EXPECT_EQ(frame.payload.size(), kKeptFloats * sizeof(float) + (kPrunedFloats + 7) / 8);
  EXPECT_THAT(decode_final_model(frame, kPrunedFloats).value().values.values,
              ::testing::ElementsAreArray(run.values()));
  frame.payload.bytes = frame.payload.bytes.first(frame.payload.size() - sizeof(float));
  EXPECT_FALSE(decode_final_model(frame, kPrunedFloats));
}

}  // namespace
}  // namespace gossamer
