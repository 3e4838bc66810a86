// The coordinator asks the second of two servers like a client: by a SendModel of WorkTerms::kUnmask, which
// its driver answers with an Arrived. So a journal holds the answer, and a replay needs no second server.
#pragma once

#include <cstddef>
#include <functional>
#include <limits>
#include <span>
#include <vector>

#include "core/result.h"
#include "server/events.h"
#include "server/phases/round_phase.h"

namespace gossamer {

inline constexpr ClientId kSecondServer = std::numeric_limits<ClientId>::max();

inline bool is_for_second_server(const SendModel& send) noexcept {
  return send.terms.task == WorkTerms::kUnmask;
}

using SecondServerCall = std::function<Result<std::vector<std::byte>>(std::span<const std::byte> question)>;

// Sends the question through `call`, and returns the answer as an event. A refusal is an answer too.
Arrived ask_second_server(const SendModel& question, const SecondServerCall& call);
// Returns the second server's answer, as a view into `answers`.
Result<std::span<const std::byte>> answer_of_second_server(const Answers& answers);

}  // namespace gossamer
