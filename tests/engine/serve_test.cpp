// Whole runs over ZeroMQ without libtorch: a server of bare tensors, and clients with loops of their own.
#include "engine/serve.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>

#include "client/session/client_session.h"
#include "engine/fleet/disk_space.h"
#include "engine/settings/limits.h"
#include "engine/tensors/tensor_file.h"
#include "engine/tensors/tensor_server.h"
#include "server/driver/update_store.h"
#include "tests/core/temporary_folder.h"
#include "tests/engine/configured.h"

namespace gossamer {
namespace {

// Client k weighs 1 + 2k, moves the parameters halfway to 8k, and counts 1 + 4k batches.
void train_towards_own_goal(const Options& options, const std::shared_ptr<const ParameterLayout>& layout,
                            const ZmqClientSettings& connection, ClientId client) {
  const auto transport = make_zmq_client(connection);
  Journey journey(options, layout);
  ClientHost host(options, journey);
  ClientSession session(host, *transport, {.clients = {client}, .patience = std::chrono::seconds(100)});
  const auto k = static_cast<float>(client);
  while (!session.end()) {
    const auto work = session.next(Transport::Clock::now() + std::chrono::milliseconds(50));
    if (!work) continue;
    Update update;
    update.info.weight = 1 + 2 * k;
    update.info.samples = 1;
    update.values = {(8 * k - work->model.values[0]) / 2, (8 * k - work->model.values[1]) / 2, 1 + 4 * k};
    session.submit(*work, std::move(update));
  }
}

class Serving : public ::testing::Test {
 protected:
  Serving() {
    TensorSpec weight{"weight", {2}, 0, 0, TensorRole::parameter},
        batches{"batches", {}, 0, 0, TensorRole::buffer};
    weight.type = TensorType::bf16;
    batches.type = TensorType::i64;
    layout_ = std::make_shared<const ParameterLayout>(std::vector{weight, batches});
    write_tensor_file(folder_ / "initial.safetensors", {layout_, {-2, 14, 100}});
  }

  RunSetup setup_with(const std::string& out, const testing::GivenKeys& keys) const {
    RunSetup setup{testing::configured({{"model.initial", folder_ / "initial.safetensors"},
                                        {"run.out", folder_ / out},
                                        {"server.listen", "tcp://127.0.0.1:*"},
                                        {"data.clients", "2"},
                                        {"cohort.fraction", "1"},
                                        {"run.rounds", "3"}})};
    for (const auto& [key, value] : keys) setup.options.set(key, value);
    set_up_tensor_server(setup);
    return setup;
  }

  RunResult run(RunSetup setup) const {
    ZmqClientSettings connection;
    connection.limits = zmq_limits(setup);
    std::vector<std::future<void>> clients;
    const auto start_clients = [&](const std::string& endpoint, const std::filesystem::path&) {
      connection.connect = endpoint;
      for (const ClientId client : {0, 1})
        clients.push_back(std::async(std::launch::async, train_towards_own_goal, setup.options, layout_,
                                     connection, client));
    };
    RunResult result = serve(setup, {.listening = start_clients}).value();
    for (auto& client : clients) client.get();
    return result;
  }

  std::string refusal_with(const testing::GivenKeys& keys) const {
    return message_of<ConfigError>([&] { setup_with("refused", keys); });
  }

  TemporaryFolder folder_;
  std::shared_ptr<const ParameterLayout> layout_;
};

TEST_F(Serving, TheModelIsTheWeightedMeanAndIsWrittenInItsTypes) {
  RunSetup setup = setup_with("run", {});
  std::vector<Round> recorded;
  setup.recorded = [&](const RoundMetrics& round) { recorded.push_back(round.round); };
  const RunResult result = run(std::move(setup));

  // The mean goal is 6, to which the distance halves in each round, and the mean count is 4.
  const TensorFile written = read_tensor_file(result.folder / "model.safetensors");
  EXPECT_THAT(written.model->values, ::testing::ElementsAre(5, 7, 112));
  EXPECT_EQ(written.model->layout->fingerprint(), layout_->fingerprint());
  EXPECT_EQ(sha256(result.model.values.values), result.summary.model_sha256);
  EXPECT_THAT(recorded, ::testing::ElementsAre(1, 2, 3));
  EXPECT_THAT(result.summary.advisory_keys, ::testing::Contains("client.lr"));
  EXPECT_FALSE(std::filesystem::exists(result.folder / "model.pt"));
}

TEST_F(Serving, ARunDoesNotBeginWithFewerClientsThanARoundNeeds) {
  const RunResult result = run(setup_with("run", {{"server.start_clients", "1"}, {"cohort.min_size", "2"}}));
  EXPECT_EQ(result.summary.model_sha256, run(setup_with("both", {})).summary.model_sha256);
}

TEST_F(Serving, TheDiskHasToHoldTheUpdatesBetweenTwoCheckpoints) {
  constexpr std::uint64_t kBillion = 1'000'000'000;
  const auto warning = [&](testing::GivenKeys keys, std::uint64_t gigabytes,
                           TensorType type = TensorType::f32) {
    TensorSpec tensor{"w", {kBillion}, 0, 0, TensorRole::parameter};
    tensor.type = type;
    keys.insert(keys.begin(), {"run.rounds", "100"});
    return why_disk_is_too_small(setup_with("run", keys).options, ParameterLayout({tensor}),
                                 gigabytes * kBillion)
        .value_or("");
  };
  using ::testing::HasSubstr;
  EXPECT_EQ(warning({}, 100), "");
  EXPECT_EQ(warning({}, 99),
            "updates and checkpoints may need 100 GB, and the disk of run.out has 99 GB free; "
            "set server.checkpoint_every = 9");
  EXPECT_EQ(warning({{"server.checkpoint_every", "9"}}, 99), "");
  EXPECT_THAT(warning({}, 27), HasSubstr("free; set server.journal = false"));
  EXPECT_EQ(warning({{"server.journal", "false"}}, 20), "");
  EXPECT_THAT(warning({{"server.journal", "false"}}, 19), HasSubstr("free; free some space"));
  EXPECT_THAT(warning({}, 9, TensorType::bf16), HasSubstr("need 56 GB"));
  EXPECT_THAT(warning({{"compression.up", "fp16"}}, 9), HasSubstr("need 56 GB"));
  EXPECT_THAT(
      warning({{"compression.up", "fp16"}, {"server.aggregator", "median"}, {"data.clients", "4"}}, 9),
      HasSubstr("need 108 GB"));
  EXPECT_THAT(warning({{"run.rounds", "3"}}, 9), HasSubstr("need 44 GB"));
}

TEST_F(Serving, NoUpdateOfAPrivateRunWaitsReadablyOnADisk) {
  const std::size_t bytes = UpdateStore::Settings{}.memory_bytes + 1;
  const auto is_readable = [&](const testing::GivenKeys& keys) {
    RunSetup setup = setup_with("run", keys);
    setup.least_payload_bytes = bytes;
    const auto store = make_update_store(setup);
    store->use_folder(folder_.path());
    const SharedBytes waiting = store->spill()(SharedBytes::of(ByteBuffer(bytes, std::byte{'u'})));
    for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
      if (std::filesystem::read_symlink(entry).parent_path() == folder_.path())
        return read_text(entry).find("uuuuuuuuuuuuuuuu") != std::string::npos;
    }
    throw std::logic_error("the update is in no file");
  };
  EXPECT_TRUE(is_readable({}));
  EXPECT_FALSE(is_readable({{"privacy.mechanism", "gaussian"},
                            {"privacy.placement", "central"},
                            {"privacy.clip_norm", "1"},
                            {"privacy.noise_multiplier", "1"}}));
}

TEST_F(Serving, AStoppedRunIsResumedToTheSameModel) {
  testing::GivenKeys keys{{"server.optimizer", "momentum"}, {"run.rounds", "5"}};
  const RunResult whole = run(setup_with("whole", keys));

  RunSetup first = setup_with("parts", keys);
  Round done = 0;
  first.recorded = [&](const RoundMetrics& round) { done = round.round; };
  first.stop_requested = [&] { return done >= 2; };
  const RunResult stopped = run(std::move(first));
  EXPECT_EQ(stopped.summary.stopped_by, "signal");
  EXPECT_LT(stopped.summary.rounds, 5);

  keys.emplace_back("run.resume", "true");
  RunSetup second = setup_with("parts", keys);
  second.recorded = [&](const RoundMetrics& round) { EXPECT_GT(round.round, 2); };
  EXPECT_EQ(run(std::move(second)).summary.model_sha256, whole.summary.model_sha256);
}

TEST_F(Serving, TheFileHasTheGuaranteeOfItsOwnRunOnly) {
  const RunResult noised = run(setup_with("noised", {{"privacy.mechanism", "gaussian"},
                                                     {"privacy.placement", "client"},
                                                     {"privacy.clip_norm", "1"},
                                                     {"privacy.noise_multiplier", "1"}}));
  const std::string file = noised.folder / "model.safetensors";
  const std::string guarantee = read_tensor_file(file).form.metadata.at("gossamer_privacy");
  const std::string field = "\"epsilon\":";
  ASSERT_THAT(guarantee, ::testing::HasSubstr(field));
  EXPECT_EQ(std::stod(guarantee.substr(guarantee.find(field) + field.size())), noised.model.epsilon);

  const RunResult plain = run(setup_with("plain", {{"model.initial", file}}));
  EXPECT_FALSE(
      read_tensor_file(plain.folder / "model.safetensors").form.metadata.contains("gossamer_privacy"));
}

TEST_F(Serving, AHostMayEvaluate) {
  RunSetup setup = setup_with("run", {});
  setup.options.set("server.evaluate", "server");
  EXPECT_THROW(serve(setup), ConfigError);
  setup.evaluate = [](const Parameters& model) {
    return Evaluation{.loss_sum = 1, .correct = model.values[0], .count = 10};
  };
  EXPECT_EQ(run(std::move(setup)).summary.final_test_accuracy, 0.5);
}

TEST_F(Serving, KeysOfBuiltInModelsAndDataAreRefused) {
  for (const auto& [key, value] : testing::GivenKeys{{"model.name", "mlp"},
                                                     {"data.partition", "dirichlet"},
                                                     {"algorithm.name", "scaffold"},
                                                     {"run.target_accuracy", "0.9"},
                                                     {"server.evaluate", "server"}})
    EXPECT_THAT(refusal_with({{key, value}}), ::testing::StartsWith(key + " = "));
  EXPECT_THAT(refusal_with({{"model.initial", ""}}), ::testing::HasSubstr("model.initial is missing"));
}

}  // namespace
}  // namespace gossamer
