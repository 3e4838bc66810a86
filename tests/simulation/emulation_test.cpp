// The waits of real clients, on a fake clock, against the simulator's virtual time.
#include <gmock/gmock.h>

#include "comms/codec.h"
#include "core/metrics/emulation_note.h"
#include "core/notes/tau_report.h"
#include "engine/fleet/emulated_network.h"
#include "server/flow_coordinator.h"
#include "tests/simulation/simulated.h"

namespace gossamer {
namespace {

using DeviceKeys = std::map<std::string, std::string>;
using HeldKind = DeviceWaits::Message::Kind;

// One process with all clients, each of 100 examples. Its clock jumps to the next message.
class FakeProcess {
 public:
  explicit FakeProcess(const DeviceKeys& keys, std::int64_t examples = 100) {
    Options options(full_schema());
    options.set("devices.emulated", "true");
    for (const auto& [key, value] : keys) options.set(key, value);
    resolve(options);
    waits = waits_of_devices(options, [examples](ClientId) { return examples; });
  }

  static Parcel parcel(ClientId client, Round round, std::size_t bytes, const WorkTerms& terms = {}) {
    FrameHeader header{.round = round, .client = client, .samples = 100};
    if (terms != WorkTerms{}) header.notes.set(terms);
    const std::size_t payload = bytes - kFrameHeaderBytes - header.notes.bytes().size();
    return {make_frame(header, SharedBytes::of(ByteBuffer(payload))), {}};
  }
  void work(ClientId client, Round round, std::size_t bytes = 1000, const WorkTerms& terms = {}) const {
    if (waits->begin(parcel(client, round, bytes, terms), now)) waits->hold(parcel(client, round, bytes));
  }
  std::optional<DeviceWaits::Message> next() {
    if (waits->next_due(DeviceWaits::Time::max()) == DeviceWaits::Time::max()) return std::nullopt;
    now = std::max(now, waits->next_due(DeviceWaits::Time::max()));
    return waits->take_due_message(now);
  }
  Seconds seconds() const { return std::chrono::duration<double>(now - kStart).count(); }

  static constexpr DeviceWaits::Time kStart{std::chrono::hours(5)};
  std::shared_ptr<DeviceWaits> waits;
  DeviceWaits::Time now = kStart;
};

// Each way takes 1 s for 1,000 bytes, and training 10 s.
DeviceKeys round_numbers(DeviceKeys more = {}) {
  more.insert({{"devices.speed", "10"},
               {"network.latency_ms", "500"},
               {"network.up_mbps", "0.016"},
               {"network.down_mbps", "0.016"}});
  return more;
}

TEST(Emulation, EndsEachRoundWhenTheSimulatorDoes) {
  const TemporaryFolder folder;
  write_atomically(folder / "devices.csv", "50,1,8\n400,0.2,3\n2000,30,90\n");
  const DeviceKeys keys{{"devices.trace", (folder / "devices.csv").string()},
                        {"devices.distribution", "pareto"},
                        {"devices.jitter", "0.4"},
                        {"devices.slow_step_probability", "0.3"},
                        {"devices.availability", "0.7"},
                        {"devices.availability_period_s", "11"},
                        {"devices.dropout", "0.25"},
                        {"network.loss", "0.2"},
                        {"data.digits.samples_per_client", "100"},
                        {"run.rounds", "12"}};
  FakeProcess process(keys);
  std::int64_t all_dropped = 0;
  for (const RoundMetrics& round : simulate_in(folder, keys, 1).rounds) {
    for (ClientId client = 0; client < 4; ++client) process.work(client, round.round, round.bytes_down / 4);
    EXPECT_FALSE(process.waits->take_due_message(process.now));
    std::int64_t dropped = 0;
    while (const auto message = process.next()) dropped += message->kind == HeldKind::gives_up ? 1 : 0;
    EXPECT_NEAR(process.seconds(), round.time_s, 1e-6) << "round " << round.round;
    EXPECT_EQ(dropped, round.dropped) << "round " << round.round;
    all_dropped += dropped;
  }
  EXPECT_GT(all_dropped, 0);
}

TEST(Emulation, ALateComerIsAwayByTheRunsClock) {
  const DeviceKeys keys =
      round_numbers({{"devices.availability", "0.001"}, {"devices.availability_period_s", "1000"}});
  FakeProcess first(keys), later(keys);
  first.work(0, 1);
  first.next();
  later.waits->set_run_time(2, later.now);
  later.work(0, 1);
  later.next();
  EXPECT_GT(first.seconds(), 14);
  EXPECT_NEAR(later.seconds(), first.seconds() - 2, 1e-6);
}

TEST(Emulation, AnAnswerHasTheDevicesTimesAndTheMachinesLag) {
  FakeProcess process(round_numbers());
  ASSERT_TRUE(process.waits->begin(FakeProcess::parcel(0, 1, 1000, {.steps = 2}), process.now));
  Parcel answer = FakeProcess::parcel(0, 1, 3000 - kNoteBytes<TauReport>);
  answer.first.header.notes.set(TimeNote{0.01, 0.5, 0});
  answer.first.header.notes.set(TauReport{});
  process.waits->hold(answer);
  const Notes notes =
      process.waits->take_due_message(process.now + std::chrono::seconds(7))->answer.header().notes;
  EXPECT_NEAR(notes.get<TimeNote>()->train_s, 2, 1e-6) << "two steps of ten examples";
  EXPECT_NEAR(notes.get<TauReport>()->step_s, 1, 1e-6);
  EXPECT_NEAR(notes.get<EmulationNote>()->device_s, 5, 1e-6);
  EXPECT_NEAR(notes.get<EmulationNote>()->late_s, 2, 1e-6);
}

TEST(Emulation, ALoopThatStatesNoExamplesWaitsByItsSamples) {
  FakeProcess process(round_numbers(), 0);
  process.work(0, 1);
  process.next();
  EXPECT_NEAR(process.seconds(), 12, 1e-6);
}

TEST(Emulation, LateWorkDelaysTheNextOnlyIfItIsFinished) {
  for (const auto& [late, second] : {std::pair{"finish", 23.0}, {"cancel", 12.0}}) {
    FakeProcess process(round_numbers({{"sync.late", late}, {"sync.backup_workers", "1"}}));
    process.work(0, 1);
    process.work(0, 2);
    process.next();
    EXPECT_EQ(process.next()->round, 2);
    EXPECT_NEAR(process.seconds(), second, 1e-6) << late;
  }
}

TEST(Emulation, OnRequestTheAnswerLeavesBeforeTheTraining) {
  FakeProcess process(round_numbers({{"algorithm.name", "easgd"},
                                     {"sync.mode", "async"},
                                     {"sync.pull", "on_request"},
                                     {"client.local_steps", "10"}}));
  process.work(0, 1);
  process.waits->hold_request(0);
  EXPECT_EQ(process.next()->kind, HeldKind::answer);
  EXPECT_NEAR(process.seconds(), 2, 1e-6);
  EXPECT_EQ(process.next()->kind, HeldKind::asks_for_model);
  EXPECT_NEAR(process.seconds(), 11.5 + kFrameHeaderBytes / 2000.0, 1e-6);
}

TEST(Emulation, ARepeatedRequestHasOneAnswerAndACancelledOneNone) {
  FakeProcess process(round_numbers());
  for (const ClientId client : {0, 0, 1}) process.work(client, 1);
  EXPECT_TRUE(process.waits->call_off(1, 1));
  EXPECT_FALSE(process.waits->call_off(0, 2));
  EXPECT_EQ(process.next()->client, 0);
  EXPECT_FALSE(process.next());
}

TEST(Emulation, NoDeviceDropsOutOfTheScale) {
  FakeProcess process(round_numbers({{"devices.dropout", "1"}}));
  process.work(0, 1, 1000, {.task = WorkTerms::kMeasure});
  EXPECT_EQ(process.next()->kind, HeldKind::gives_up);
  process.work(0, 1, 1000, {.task = WorkTerms::kScale});
  EXPECT_EQ(process.next()->kind, HeldKind::answer);
}

TEST(Emulation, TheOrderOfJoiningDoesNotChooseAnAsynchronousCohort) {
  const TemporaryFolder folder;
  Options options = configured({{"devices.emulated", "true"},
                                {"sync.mode", "async"},
                                {"data.clients", "5"},
                                {"cohort.fraction", "0.4"}},
                               folder);
  resolve(options);
  const auto initial = initial_parameters(options, make_dataset(options)->shape());
  const auto asked_after = [&](const std::vector<ClientId>& joining) {
    FlowCoordinator coordinator(options, initial);
    std::vector<ClientId> asked;
    for (const ClientId client : joining) {
      for (const Action& action : coordinator.joined(client, 0))
        asked.push_back(std::get<SendModel>(action).clients.front());
    }
    return asked;
  };
  EXPECT_EQ(asked_after({0, 1, 2, 3, 4}).size(), 2U);
  EXPECT_EQ(asked_after({1, 2, 3, 4, 0}), asked_after({0, 1, 2, 3, 4}));
}

TEST(Emulation, IsRefusedWhereWaitsTellTooMuchOrCountTwice) {
  const std::vector<DeviceKeys> others{{{"privacy.mechanism", "gaussian"},
                                        {"privacy.placement", "client"},
                                        {"privacy.clip_norm", "1"},
                                        {"privacy.noise_multiplier", "1"}},
                                       {{"privacy.secure_aggregation", "bonawitz"}},
                                       {{"model.name", "mlp"}, {"split.cut", "fc1"}},
                                       {{"model.name", "mlp"}, {"pipeline.stages", "2"}},
                                       {{"network.emulated_latency_ms", "5"}}};
  for (DeviceKeys keys : others) {
    EXPECT_EQ(refusal_of(keys), "");
    keys["devices.emulated"] = "true";
    EXPECT_THAT(refusal_of(keys), ::testing::HasSubstr("devices.emulated"));
  }
}

}  // namespace
}  // namespace gossamer
