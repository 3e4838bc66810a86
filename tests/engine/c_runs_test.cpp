// Runs through gossamer.h: states, stops, evaluations, frozen tensors, the log and fork().
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmath>
#include <cstddef>
#include <filesystem>
#include <thread>

#include "core/checkpoint.h"
#include "core/checksum.h"
#include "core/files.h"
#include "core/metrics/metrics.h"
#include "core/tensors/safetensors.h"
#include "tests/core/temporary_folder.h"
#include "tests/engine/c_loop.h"

namespace gossamer {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using namespace std::string_literals;

constexpr std::uint32_t kNoFigures = GOSSAMER_NO_LOSS | GOSSAMER_NO_ACCURACY;

gossamer_result with_state(const std::string& state) {
  return {.examples = 1, .state = state.data(), .state_size = state.size()};
}

std::string kept_log() {
  std::string lines;
  while (const char* const line = gossamer_next_log(nullptr)) lines += line + "\n"s;
  return lines;
}

class CRuns : public testing::Test {
 protected:
  CRuns() {
    gossamer_keep_log(GOSSAMER_LOG_WARNING);
    kept_log();  // of earlier tests
  }
  ~CRuns() override { gossamer_set_log(nullptr, nullptr); }

  TestLoop open_server(const std::string& settings, std::uint32_t flags = 0) const {
    return {gossamer_serve,
            "server.listen=tcp://127.0.0.1:* server.client_timeout_s=200 data.clients=1 cohort.fraction=1 "
            "run.out=" +
                out.string() + " " + settings,
            flags};
  }

  TestLoop serve(const std::string& settings, std::uint32_t flags = 0) {
    TestLoop server = open_server(settings, flags);
    server.base = base;
    server.base_name = base_name;
    require_ok(server.try_declare());
    const gossamer_request& listening = server.expect(GOSSAMER_LISTENING);
    EXPECT_EQ(listening.folder, out);
    connect = "server.connect="s + listening.text;
    return server;
  }

  TestLoop join(const std::string& settings = "", std::uint32_t flags = 0) const {
    TestLoop client(gossamer_join, connect + " " + settings, flags);
    client.base = base;
    require_ok(client.try_declare());
    return client;
  }

  // Returns the reason of the end.
  static std::string finish(TestLoop& server, TestLoop& client) {
    client.expect(GOSSAMER_FINISHED);
    client.close();
    return finish(server);
  }
  static std::string finish(TestLoop& server) {
    for (;;) {
      if (const gossamer_request& request = server.next(); request.task != GOSSAMER_RECORDED) {
        EXPECT_EQ(request.task, GOSSAMER_FINISHED);
        return request.text;
      }
    }
  }

  void train_once(const std::string& settings) {
    TestLoop server = serve("run.rounds=1 " + settings), client = join();
    client.expect(GOSSAMER_TRAIN);
    client.values[0] += 1;
    client.answer();
    finish(server, client);
  }

  std::vector<RoundMetrics> rounds() const { return read_metrics(out / "metrics.jsonl"); }

  const TemporaryFolder folder;
  std::filesystem::path out = folder / "run";
  std::string connect;
  const char* base_name = "base";
  std::vector<float> base;
};

TEST_F(CRuns, AStateLastsOverRoundsEvaluationsAndARestartAndStaysAtItsClient) {
  const std::string site = "client.id=0 client.state_dir=" + (folder / "states").string();
  const std::string run = "server.evaluate=clients compression.up=one_bit compression.min_size=0 ";
  std::vector<std::string> seen;
  for (const char* part : {"run.rounds=2", "run.rounds=3 run.resume=true"}) {
    TestLoop server = serve(run + part), client = join(site, GOSSAMER_EVALUATES);
    for (gossamer_task task = 0; (task = client.next().task) != GOSSAMER_FINISHED;) {
      seen.push_back(client.state());
      const std::string more = seen.size() == 1 ? "secret\0"s : task == GOSSAMER_TRAIN ? "t" : "e";
      client.answer(seen.size() == 2 ? gossamer_result{.examples = 1} : with_state(client.state() + more));
    }
    finish(server, client);
  }
  EXPECT_THAT(seen, ElementsAre("", "secret\0"s, "secret\0"s, "secret\0t"s, "secret\0te"s, "secret\0tet"s));
  for (const auto& file : std::filesystem::recursive_directory_iterator(out)) {
    if (!file.is_regular_file()) continue;
    EXPECT_THAT(read_text(file.path()), Not(HasSubstr("secret"))) << file;
  }
  EXPECT_THAT(kept_log(), Not(HasSubstr("state")));
}

TEST_F(CRuns, OnlyALoopWithAStateIsWarnedOfItsLoss) {
  train_once("");
  TestLoop server = serve("run.rounds=3 run.resume=true"), client = join();
  EXPECT_EQ(client.expect(GOSSAMER_TRAIN).last_round, 3);
  client.answer(with_state(""));
  client.expect(GOSSAMER_TRAIN);
  EXPECT_THAT(kept_log(), Not(HasSubstr("state")));
  client.answer(with_state("moments"));
  EXPECT_THAT(kept_log(), HasSubstr("client 0 starts with an empty state"));
  finish(server, client);
}

TEST_F(CRuns, APrivateClientThatDivergesKeepsItsEarlierState) {
  TestLoop server = serve(
      "run.rounds=3 privacy.placement=client privacy.mechanism=gaussian privacy.clip_norm=1 "
      "privacy.noise_multiplier=1");
  TestLoop client = join();
  client.expect(GOSSAMER_TRAIN);
  client.answer(with_state("sound"));
  client.expect(GOSSAMER_TRAIN);
  client.values[1] = NAN;
  client.answer(with_state("diverged"));
  client.expect(GOSSAMER_TRAIN);
  EXPECT_EQ(client.state(), "sound");
  client.answer();
  finish(server, client);
}

TEST_F(CRuns, AStopCallsOffTheEvaluationAndLeavesACheckpoint) {
  TestLoop server = serve("run.rounds=5", GOSSAMER_EVALUATES), client = join();
  client.expect(GOSSAMER_TRAIN);
  client.values[0] += 1;
  client.answer();
  const std::uint64_t id = server.expect(GOSSAMER_EVALUATE).id;
  require_ok(gossamer_stop(server.handle()));
  std::int32_t called_off = 0;
  require_ok(gossamer_called_off(server.handle(), id, &called_off));
  EXPECT_EQ(called_off, 1);
  expect_error(gossamer_load(server.handle(), id, nullptr, 0), GOSSAMER_ERROR_CALL, "is cancelled");
  while (client.next().task == GOSSAMER_TRAIN) client.answer();
  client.close();
  EXPECT_EQ(finish(server), "signal");
  EXPECT_THAT(server.values, ElementsAre(11, 20));
  EXPECT_EQ(latest_checkpoint(out / "checkpoint"), 1);
  ASSERT_EQ(rounds().size(), 1U);
  EXPECT_FALSE(rounds()[0].is_evaluated());
}

TEST_F(CRuns, ABusyClientLearnsOfAStopAfterItsServerHasGone) {
  TestLoop server = serve("run.rounds=5"), client = join();
  client.expect(GOSSAMER_TRAIN);
  require_ok(gossamer_stop(server.handle()));
  EXPECT_EQ(finish(server), "signal");
  server.close();
  client.answer();
  EXPECT_STREQ(client.expect(GOSSAMER_FINISHED).text, "signal");
}

TEST_F(CRuns, AStoppedClientLeavesWithoutAnAnswer) {
  TestLoop server = serve("run.rounds=5"), client = join();
  client.expect(GOSSAMER_TRAIN);
  require_ok(gossamer_stop(client.handle()));
  EXPECT_STREQ(client.expect(GOSSAMER_FINISHED).text, "its loop has stopped");
}

TEST_F(CRuns, AStopBeforeTheDeclarationEndsAtOnce) {
  TestLoop server = open_server("");
  server.expect(GOSSAMER_DECLARE);
  require_ok(gossamer_stop(server.handle()));
  EXPECT_EQ(server.expect(GOSSAMER_FINISHED).tensor_count, 0U);
  EXPECT_FALSE(std::filesystem::exists(out));
}

TEST_F(CRuns, TheDescriptorIsReadableWhileARequestWaits) {
  TestLoop server = serve("run.rounds=2"), client = join();
  pollfd watched{.fd = -1, .events = POLLIN, .revents = 0};
  expect_error(gossamer_descriptor(client.handle(), &watched.fd), GOSSAMER_ERROR_CALL, "a client has no");
  require_ok(gossamer_descriptor(server.handle(), &watched.fd));
  client.expect(GOSSAMER_TRAIN);
  EXPECT_EQ(poll(&watched, 1, 0), 0);
  client.answer();
  EXPECT_EQ(poll(&watched, 1, -1), 1);
  EXPECT_EQ(server.next(0).task, GOSSAMER_RECORDED);
  EXPECT_EQ(poll(&watched, 1, 0), 0);
}

TEST_F(CRuns, FiguresThatTheLoopsDoNotReportAreNull) {
  TestLoop server = serve("run.rounds=2 run.metric=loss run.target_accuracy=0.5", GOSSAMER_EVALUATES);
  TestLoop client = join();
  for (const double round : {1, 2}) {
    client.expect(GOSSAMER_TRAIN);
    client.answer({.loss = -0.0, .missing = round == 1 ? kNoFigures : 0});
    server.expect(GOSSAMER_EVALUATE);
    const std::array<gossamer_metric, 2> metrics{{{"dice", round / 4, 0}, {"undefined", NAN, 0}}};
    server.answer(
        {.loss = round, .metrics = metrics.data(), .metric_count = 2, .missing = GOSSAMER_NO_ACCURACY});
    EXPECT_THAT(server.expect(GOSSAMER_RECORDED).text, HasSubstr("\"test_accuracy\":null"));
  }
  finish(server, client);
  EXPECT_TRUE(std::isnan(rounds()[0].train_loss));
  const RoundMetrics last = rounds().at(1);
  EXPECT_EQ(last.train_loss, 0);
  EXPECT_EQ(last.test_loss, 2);
  EXPECT_EQ(last.measures.examples, 0);
  EXPECT_EQ(last.test_named, (NamedMetrics{{"dice", {0.5, 1}}}));
  const RunSummary summary = summary_from_json(read_text(out / "summary.json"));
  EXPECT_EQ(summary.final_named, last.test_named);
  EXPECT_EQ(summary.final_test_accuracy, std::nullopt);
  EXPECT_EQ(summary.best_round, 1);
  EXPECT_THAT(kept_log(), HasSubstr("run.target_accuracy = 0.5: not used, since the evaluation of round 1"));
}

TEST_F(CRuns, TheClientsNamedFiguresAreWeightedByTheirTestExamples) {
  TestLoop server = serve("run.rounds=1 data.clients=2 server.evaluate=clients");
  const auto take_part = [&](std::int64_t examples, double dice, std::uint32_t missing) {
    TestLoop client = join("", GOSSAMER_EVALUATES);
    client.expect(GOSSAMER_TRAIN);
    client.answer();
    client.expect(GOSSAMER_EVALUATE);
    const gossamer_metric metric{"dice", dice, 0};
    client.answer(
        {.examples = examples, .loss = 2, .metrics = &metric, .metric_count = 1, .missing = missing});
    client.expect(GOSSAMER_FINISHED);
  };
  {
    const std::jthread other(take_part, 1, 1.0, 0);
    take_part(3, 0.5, GOSSAMER_NO_ACCURACY);
  }
  finish(server);
  const RoundMetrics round = rounds().at(0);
  EXPECT_EQ(round.test_named.at("dice").mean(), 0.625);
  EXPECT_EQ(round.test_loss, 2);
  EXPECT_EQ(round.test_accuracy, std::nullopt);
  EXPECT_EQ(round.client_accuracy.size(), 1U);
  EXPECT_EQ(round.sites.size(), 2U);
}

TEST_F(CRuns, AResultWithoutExamplesOrANeededLossIsRefused) {
  TestLoop server = serve("run.rounds=1 compression.up=esgd"), client(gossamer_join, connect);
  require_ok(client.try_declare(0));
  client.expect(GOSSAMER_TRAIN);
  expect_error(client.try_answer(), GOSSAMER_ERROR_CALL, "number of examples is missing");
  expect_error(client.try_answer({.examples = 1, .missing = GOSSAMER_NO_LOSS}), GOSSAMER_ERROR_CALL,
               "compression.up = esgd: ");
  expect_error(client.try_answer({.examples = 1, .missing = 4}), GOSSAMER_ERROR_CALL, "result.missing = 4");
  // A caller of version 1.0 has anything behind its result.
  client.answer({.size = offsetof(gossamer_result, state), .examples = 7, .state_size = 9, .missing = 4});
  finish(server, client);
  EXPECT_EQ(rounds().at(0).samples, 7);
}

TEST_F(CRuns, FrozenTensorsAreComparedAndNeitherSentNorStored) {
  base.assign(100'000, 0.5F);
  train_once("");
  EXPECT_LT(rounds().at(0).bytes_down + rounds().at(0).bytes_up, 1000U);
  for (const char* file : {"model.safetensors", "checkpoint/round-000001.ckpt"})
    EXPECT_LT(std::filesystem::file_size(out / file), 10'000U) << file;
  const std::string initial = "model.initial=" + (out / "model.safetensors").string();

  base.back() = 0.25F;
  EXPECT_THAT([&] { serve(initial); }, testing::ThrowsMessage<std::runtime_error>(HasSubstr("other frozen")));
  EXPECT_THAT([&] { serve("run.resume=true").next(); },
              testing::ThrowsMessage<std::runtime_error>(HasSubstr("model.frozen_checksum")));
  // The file brings the checksum to a server that does not have the tensors.
  out = folder / "second";
  std::vector<float> changed = std::exchange(base, {});
  TestLoop server = serve(initial), client(gossamer_join, connect);
  client.base = changed;
  expect_error(client.try_declare(), GOSSAMER_ERROR_TENSOR, "frozen tensors have other values");
  client.base.back() = 0.5F;
  client.answer({.examples = 1});
  client.expect(GOSSAMER_TRAIN);
  EXPECT_THAT(client.values, ElementsAre(11, 20));
}

TEST_F(CRuns, TheUnusedCopiesOfPeftMayDifferUnlessAStoredFileCountsThem) {
  base = {1, 2};
  base_name = "head.original_module.weight";
  const auto declare_other = [&] {
    TestLoop client(gossamer_join, connect);
    client.base = {1, 3};
    client.base_name = base_name;
    return client.try_declare();
  };
  {
    const TestLoop server = serve("");
    require_ok(declare_other());
  }
  const std::array<float, 2> values{1, 2};
  const auto bytes = std::as_bytes(std::span(values));
  const std::string stored =
      "1:" +
      std::to_string(checksum_of(base_name + " [2] float32 "s + std::to_string(checksum_of(bytes)) + '\n'));
  write_safetensors(folder / "old.safetensors", {{{"w", "F32", {2}, bytes}}, {{"gossamer_frozen", stored}}});
  out = folder / "second";
  const TestLoop server = serve("model.initial=" + (folder / "old.safetensors").string());
  expect_error(declare_other(), GOSSAMER_ERROR_TENSOR, "frozen tensors have other values");
}

TEST_F(CRuns, AFileMayHoldTheValuesOfFrozenTensors) {
  const std::array<float, 2> values{1, 2};
  const auto bytes = std::as_bytes(std::span(values));
  write_safetensors(folder / "whole.safetensors", {{{"w", "F32", {2}, bytes}, {"base", "F32", {2}, bytes}},
                                                   {{"gossamer_roles", R"({"base": "frozen"})"}}});
  base = {1, 2};
  TestLoop server = serve("model.initial=" + (folder / "whole.safetensors").string());
  TestLoop client(gossamer_join, connect);
  client.base = {1, 3};
  expect_error(client.try_declare(), GOSSAMER_ERROR_TENSOR, "frozen tensors have other values");
  client.base = base;
  client.answer({.examples = 1});
  EXPECT_EQ(client.expect(GOSSAMER_TRAIN).tensor_count, 2U);
  EXPECT_EQ(client.values, values);
}

TEST_F(CRuns, ALaterSettingOverridesAConfigurationFile) {
  const std::string file = (folder / "run.ini").string();
  write_atomically(file, "[run]\nrounds = 7\nseed = 8\n");
  TestLoop server = open_server("run.rounds=6 config=" + file + " run.seed=9");
  EXPECT_EQ(server.expect(GOSSAMER_DECLARE).last_round, 7);
  const char* seed = nullptr;
  require_ok(gossamer_setting(server.handle(), "run.seed", &seed));
  EXPECT_STREQ(seed, "9");
  write_atomically(file, "[run]\nrouns = 7\n");
  EXPECT_THAT([&] { open_server("config=" + file); },
              testing::ThrowsMessage<std::runtime_error>(HasSubstr("run.ini:2: ")));
}

TEST_F(CRuns, AChildOfForkGetsAnErrorAndLeavesTheRunAlone) {
  TestLoop server = serve("run.rounds=1"), client = join();
  client.expect(GOSSAMER_TRAIN);
  const pid_t child = fork();
  if (child == 0) {
    const gossamer_request* request = nullptr;
    const bool is_refused = client.try_answer() == GOSSAMER_ERROR_CALL &&
                            gossamer_next(server.handle(), -1, &request) == GOSSAMER_ERROR_CALL &&
                            std::string_view(gossamer_last_error()).find("after fork()") != std::string::npos;
    client.close();
    server.close();
    _exit(is_refused && gossamer_next_log(nullptr) == nullptr ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  client.answer();
  EXPECT_EQ(finish(server, client), "rounds");
}

}  // namespace
}  // namespace gossamer
