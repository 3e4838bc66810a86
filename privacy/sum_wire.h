// How a run's secure sums use its frames (docs/internals/wire_format.md#secure-aggregation).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/buffers.h"
#include "core/result.h"
#include "core/work_terms.h"
#include "privacy/fixed_point/round_encoding.h"
#include "privacy/secure_sum/crypto.h"

namespace gossamer {

// Whether the answers to this task go into a secure sum, if the run has them.
constexpr bool is_summed(std::int64_t task) noexcept {
  return task == WorkTerms::kTrain || task == WorkTerms::kEvaluate || task == WorkTerms::kMeasure ||
         task == WorkTerms::kTrial;
}

// The payload of a request whose answers are summed. It is the same for all clients.
struct SumRequest {
  SharedBytes content{};     // as without secure aggregation
  SharedBytes invitation{};  // two_servers; else empty
  SumBounds bounds{};        // of training; else empty

  // Copies the parts; the content comes first.
  SharedBytes encode() const;
  // From a peer. The parts share the payload's storage.
  static Result<SumRequest> decode(const SharedBytes& payload);
  // The bytes beside content and invitation.
  static constexpr std::size_t own_bytes(std::size_t bounds) noexcept {
    return bounds * SumBound::kBytes + 2 * sizeof(std::uint32_t);
  }
};

// The digest to which a sum's masks are bound. It has no round, so a model is summed once per task.
// `run`: agreed_digest(). `content`: the request's; if deltas are sent, the floats of the whole model.
// `encoding`: AgreedSettings::with().
secure_sum::Digest request_digest(std::uint64_t run, const WorkTerms& terms, secure_sum::ByteSpan content,
                                  secure_sum::ByteSpan encoding);

// The answer of a client that stays out of one sum, and in the run. The reason must depend on no data.
inline constexpr std::size_t kMostDeclineBytes = 300;
SharedBytes decline(std::string_view reason, FailureCode code = {});
FailureCode code_of_decline(secure_sum::ByteSpan answer);
// The printable reason; not set for any other answer.
std::optional<std::string> reason_of_decline(secure_sum::ByteSpan answer);

}  // namespace gossamer
