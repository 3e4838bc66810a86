#include "privacy/sum_wire.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "core/printable.h"
#include "privacy/secure_sum/contribution.h"

namespace gossamer {

SharedBytes SumRequest::encode() const {
  const auto length = static_cast<std::uint32_t>(invitation.size());
  const secure_sum::ByteSpan own = std::as_bytes(std::span(bounds.of));
  ByteBuffer payload(content.size() + invitation.size() + kOwnBytes);
  auto next = payload.begin();
  for (const secure_sum::ByteSpan part : {content.bytes, invitation.bytes, own, secure_sum::bytes_of(length)})
    next = std::copy(part.begin(), part.end(), next);
  return SharedBytes::of(std::move(payload));
}

Result<SumRequest> SumRequest::decode(const SharedBytes& payload) {
  if (payload.size() < kOwnBytes) return malformed("a request without the terms of a secure sum");
  const secure_sum::ByteSpan parts = payload.bytes.first(payload.size() - kOwnBytes);
  SumRequest request;
  std::memcpy(request.bounds.of.data(), payload.bytes.last(kOwnBytes).data(), sizeof request.bounds.of);
  const auto length = secure_sum::Cursor(payload.bytes.last(sizeof(std::uint32_t))).get<std::uint32_t>();
  if (length > parts.size() || !request.bounds.is_sane())
    return malformed("a request with invalid terms of a secure sum");
  request.content = {payload.owner, parts.first(parts.size() - length)};
  request.invitation = {payload.owner, parts.last(length)};
  return request;
}

secure_sum::Digest request_digest(std::uint64_t run, const WorkTerms& terms, secure_sum::ByteSpan content,
                                  secure_sum::ByteSpan encoding) {
  // In a question `steps` is the number of its poll, which changes no answer.
  const std::int64_t steps = terms.task == WorkTerms::kTrain ? terms.steps : 0;
  secure_sum::Bytes settings;
  secure_sum::put(settings, run, steps, std::uint64_t{terms.method},
                  std::bit_cast<std::uint64_t>(terms.clip_norm), terms.model_round, encoding);
  return secure_sum::model_digest(terms.task, content, settings);
}

// Every message of a sum begins with its version, which is not 0.
SharedBytes decline(std::string_view reason) {
  const secure_sum::ByteSpan text = std::as_bytes(std::span(reason.substr(0, kMostDeclineBytes)));
  ByteBuffer answer(1 + text.size());
  answer.front() = std::byte{0};
  std::copy(text.begin(), text.end(), answer.begin() + 1);
  return SharedBytes::of(std::move(answer));
}

std::optional<std::string> reason_of_decline(secure_sum::ByteSpan answer) {
  if (answer.empty() || answer.front() != std::byte{0}) return std::nullopt;
  const std::string_view text(reinterpret_cast<const char*>(answer.data()) + 1, answer.size() - 1);
  return printable(text.substr(0, kMostDeclineBytes));
}

}  // namespace gossamer
