#include "privacy/sum_wire.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "core/text/printable.h"
#include "privacy/secure_sum/contribution.h"

namespace gossamer {

SharedBytes SumRequest::encode() const {
  const secure_sum::Bytes own = bytes_of_bounds(bounds);
  const std::array lengths{static_cast<std::uint32_t>(invitation.size()),
                           static_cast<std::uint32_t>(own.size())};
  ByteBuffer payload(content.size() + invitation.size() + overhead_bytes(bounds.size()));
  auto next = payload.begin();
  for (const secure_sum::ByteSpan part :
       {content.bytes, invitation.bytes, secure_sum::bytes_of(own), secure_sum::bytes_of(lengths)})
    next = std::copy(part.begin(), part.end(), next);
  return SharedBytes::of(std::move(payload));
}

Result<SumRequest> SumRequest::decode(const SharedBytes& payload) {
  if (payload.size() < overhead_bytes(0))
    return malformed("a request without the terms of a secure aggregation");
  const secure_sum::ByteSpan parts = payload.bytes.first(payload.size() - overhead_bytes(0));
  secure_sum::Cursor lengths(payload.bytes.last(overhead_bytes(0)));
  const std::size_t invitation = lengths.get<std::uint32_t>(), own = lengths.get<std::uint32_t>();
  auto bounds = invitation + own <= parts.size() ? parse_bounds(parts.last(own)) : std::nullopt;
  if (!bounds) return malformed("a request with invalid terms of a secure aggregation");
  const std::size_t content = parts.size() - own - invitation;
  // The invitation is a copy, since it is needed for longer than the model.
  const secure_sum::ByteSpan invited = parts.subspan(content, invitation);
  return SumRequest{{payload.owner, parts.first(content)},
                    SharedBytes::of(ByteBuffer(invited.begin(), invited.end())),
                    std::move(*bounds)};
}

secure_sum::Digest request_digest(std::uint64_t run, const WorkTerms& terms, secure_sum::ByteSpan content,
                                  secure_sum::ByteSpan encoding) {
  // Hash `steps` only for training. For other tasks it numbers the poll, which does not affect the answer.
  const std::int64_t steps = terms.task == WorkTerms::kTrain ? terms.steps : 0;
  secure_sum::Bytes settings;
  secure_sum::put(settings, run, steps, std::uint64_t{terms.method},
                  std::bit_cast<std::uint64_t>(terms.clip_norm), terms.model_round, encoding);
  return secure_sum::model_digest(terms.task, content, settings);
}

// A decline begins with 0, whereas every message of a sum begins with its non-zero version.
SharedBytes decline(std::string_view reason, FailureCode code) {
  const secure_sum::ByteSpan text = std::as_bytes(std::span(reason.substr(0, kMostDeclineBytes)));
  ByteBuffer answer(2 + text.size());
  answer.front() = std::byte{0};
  answer[1] = static_cast<std::byte>(code);
  std::copy(text.begin(), text.end(), answer.begin() + 2);
  return SharedBytes::of(std::move(answer));
}

// In the journal of an earlier release a decline has no code: the text follows the zero.
FailureCode code_of_decline(secure_sum::ByteSpan answer) {
  const bool has_code = answer.size() > 1 && answer[0] == std::byte{0} && answer[1] < std::byte{' '};
  return has_code ? static_cast<FailureCode>(answer[1]) : FailureCode::none;
}

std::optional<std::string> reason_of_decline(secure_sum::ByteSpan answer) {
  if (answer.empty() || answer.front() != std::byte{0}) return std::nullopt;
  const std::string_view text(reinterpret_cast<const char*>(answer.data()) + 1, answer.size() - 1);
  return printable(
      text.substr(text.starts_with(static_cast<char>(code_of_decline(answer))) ? 1 : 0, kMostDeclineBytes));
}

}  // namespace gossamer
