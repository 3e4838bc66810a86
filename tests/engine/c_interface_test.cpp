// The threads of gossamer.h, for the sanitizers. tests/integration/c_interface_test.py has its contract.
#include <gmock/gmock.h>
#include <gossamer.h>

#include <array>
#include <filesystem>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "tests/core/temporary_folder.h"

namespace gossamer {
namespace {

// Declares two floats, and calls `step` for every later request until it returns false or an error comes.
gossamer_status run_loop(decltype(gossamer_join)* open, const std::vector<std::string>& settings,
                         std::array<float, 2>& values,
                         const std::function<bool(const gossamer_request&)>& step) {
  std::vector<const char*> texts;
  texts.reserve(settings.size());
  for (const std::string& setting : settings) texts.push_back(setting.c_str());
  const std::int64_t extent = 2;
  const gossamer_tensor tensor{"w", GOSSAMER_F32, GOSSAMER_PARAMETER, 1, &extent, values.data()};
  const gossamer_result result{.size = sizeof result, .tensors = &tensor, .tensor_count = 1, .examples = 1};
  gossamer_handle* handle = nullptr;
  const gossamer_request* request = nullptr;
  gossamer_status status = open(texts.data(), texts.size(), GOSSAMER_EVALUATES, &handle);
  while (status == GOSSAMER_OK && (status = gossamer_next(handle, -1, &request)) == GOSSAMER_OK) {
    if (request->task != GOSSAMER_DECLARE) {
      if (request->tensor_count > 0) status = gossamer_load(handle, request->id, &tensor, 1);
      if (status != GOSSAMER_OK || !step(*request) || request->task == GOSSAMER_FINISHED) break;
    }
    if (request->task <= GOSSAMER_EVALUATE) status = gossamer_answer(handle, request->id, &result);
  }
  gossamer_close(handle);
  return status;
}

class CInterface : public testing::Test {
 protected:
  // Three rounds, in which client K adds K to the first float. The server's loop ends at this evaluation.
  void run(int last_evaluation) {
    std::vector<std::jthread> clients;
    const auto join = [&](const std::string& address, std::size_t k) {
      std::array<float, 2> own{};
      client_status.at(k) =
          run_loop(gossamer_join, {"server.connect=" + address}, own, [&](const gossamer_request& request) {
            own[0] += static_cast<float>(request.client);
            return true;
          });
    };
    const auto step = [&](const gossamer_request& request) {
      for (std::size_t k = 0; request.task == GOSSAMER_LISTENING && k < client_status.size(); ++k)
        clients.emplace_back(join, std::string(request.text), k);
      if (request.task == GOSSAMER_EVALUATE) evaluated.push_back(model[0]);
      return std::ssize(evaluated) < last_evaluation;
    };
    EXPECT_EQ(run_loop(gossamer_serve,
                       {"server.listen=tcp://127.0.0.1:*", "run.out=" + folder.path().string(),
                        "data.clients=2", "cohort.fraction=1", "run.rounds=3"},
                       model, step),
              GOSSAMER_OK)
        << gossamer_last_error();
  }

  const TemporaryFolder folder;
  std::array<float, 2> model{10, 20};
  std::vector<float> evaluated;
  std::array<gossamer_status, 2> client_status{-1, -1};
};

TEST_F(CInterface, ServerAndClientsRunInOneProcess) {
  run(4);
  EXPECT_THAT(evaluated, testing::ElementsAre(10.5, 11, 11.5));
  EXPECT_THAT(model, testing::ElementsAre(11.5, 20));
  EXPECT_THAT(client_status, testing::Each(GOSSAMER_OK));
}

TEST_F(CInterface, AServerThatIsClosedDuringAnEvaluationTellsItsClientsAndKeepsItsModel) {
  run(2);
  EXPECT_THAT(client_status, testing::Each(GOSSAMER_OK));
  EXPECT_TRUE(std::filesystem::exists(folder / "model.safetensors"));
}

}  // namespace
}  // namespace gossamer
