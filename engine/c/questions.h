#pragma once

#include "engine/c/request_queue.h"
#include "engine/run_setup.h"

// Federated analytics: the server asks the sites questions, and trains no model. It is implemented as a run
// that stays in its first phase and polls the clients once per question. So encryption, reconnection and
// deadlines work as in training.
namespace gossamer {

inline constexpr std::uint64_t kMostQuestionBytes = std::uint64_t{1} << 30U;
inline constexpr const char* kQuestionsPart = "questions";  // the value of server.strategy

struct ReceivedQuestion {
  std::string_view text;   // empty if the question only tests the connection
  std::int64_t sites = 0;  // how many sites get a question together, as the server claims
};
ReceivedQuestion read_question(const SharedBytes& payload);

// Presets the settings of rounds, and gives the setup a placeholder model. Call it before resolve().
void set_up_questions(RunSetup& setup);
// Returns a coordinator that takes its questions from `queue`. The queue must outlive it.
std::unique_ptr<Coordinator> make_question_coordinator(const RunSetup& setup, RequestQueue& queue);

}  // namespace gossamer
