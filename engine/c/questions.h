#pragma once

#include "engine/c/request_queue.h"
#include "engine/run_setup.h"

// Questions without a model are the polls of one phase, in a run that never comes to its training. So they
// have the keys, the repaired links and the deadlines of any run.
namespace gossamer {

inline constexpr std::uint64_t kMostQuestionBytes = std::uint64_t{1} << 30U;
inline constexpr const char* kQuestionsPart = "questions";  // the value of server.strategy

struct ReceivedQuestion {
  std::string_view text;   // empty if it only tests the link
  std::int64_t sites = 0;  // that are asked together, on the server's word
};
ReceivedQuestion read_question(const SharedBytes& payload);

// Before the settings are resolved: fixes those of rounds, and gives the setup a stand-in for its model.
void set_up_questions(RunSetup& setup);
// It gets its questions from `queue`, which outlives it.
std::unique_ptr<Coordinator> make_question_coordinator(const RunSetup& setup, RequestQueue& queue);

}  // namespace gossamer
