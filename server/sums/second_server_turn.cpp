#include "server/sums/second_server_turn.h"

#include <utility>

#include "privacy/sum_wire.h"

namespace gossamer {

Arrived ask_second_server(const SendModel& question, const SecondServerCall& call) {
  const auto answer = call(question.model.payload.bytes);
  CompressedUpdate update{{kSecondServer, question.round, static_cast<std::uint64_t>(question.terms.steps)},
                          {}};
  update.info.notes.set(AnswerNote{WorkTerms::kUnmask});
  update.content.payload = answer ? SharedBytes::of(ByteBuffer(answer.value().begin(), answer.value().end()))
                                  : decline(answer.fault().reason, answer.fault().code);
  return {std::move(update)};
}

Result<std::span<const std::byte>> answer_of_second_server(const Answers& answers) {
  const auto found = answers.find(kSecondServer);
  if (found == answers.end()) return Fault{FaultKind::failed, "no answer"};
  const std::span<const std::byte> answer = found->second.content.payload.bytes;
  if (auto reason = reason_of_decline(answer))
    return Fault{FaultKind::failed, *reason, -1, code_of_decline(answer)};
  return answer;
}

}  // namespace gossamer
