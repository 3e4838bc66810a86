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

// Returns whether the answers to this task go into a secure sum, if the run has secure aggregation.
constexpr bool is_summed(std::int64_t task) noexcept {
  return task == WorkTerms::kTrain || task == WorkTerms::kEvaluate || task == WorkTerms::kMeasure ||
         task == WorkTerms::kTrial;
}

// The payload of a request whose answers are summed. It is the same for all clients.
struct SumRequest {
  SharedBytes content{};     // the request as it would be without secure aggregation
  SharedBytes invitation{};  // for the scheme two_servers; else empty
  SumBounds bounds{};        // for a request to train; else empty

  // Copies the parts into one payload, the content first.
  SharedBytes encode() const;
  // Decodes an untrusted payload. The parts share the payload's storage.
  static Result<SumRequest> decode(const SharedBytes& payload);
  // Returns the payload's bytes besides the content and the invitation.
  static constexpr std::size_t overhead_bytes(std::size_t bounds) noexcept {
    return bounds * SumBound::kBytes + 2 * sizeof(std::uint32_t);
  }
};

// Returns the digest to which a sum's masks are bound. It has no round, so a model is summed once per task.
// `run`: agreed_digest(). `content`: the request's; if deltas are sent, the floats of the whole model.
// `encoding`: AgreedSettings::with().
secure_sum::Digest request_digest(std::uint64_t run, const WorkTerms& terms, secure_sum::ByteSpan content,
                                  secure_sum::ByteSpan encoding);

// A decline is a client's answer to skip one sum but stay in the run. Its reason must depend on no data.
inline constexpr std::size_t kMostDeclineBytes = 300;
SharedBytes decline(std::string_view reason, FailureCode code = {});
FailureCode code_of_decline(secure_sum::ByteSpan answer);
// Returns the printable reason of a decline; nothing for any other answer.
std::optional<std::string> reason_of_decline(secure_sum::ByteSpan answer);

}  // namespace gossamer
