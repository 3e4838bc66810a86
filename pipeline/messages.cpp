#include "pipeline/messages.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "comms/codec.h"
#include "core/error.h"

namespace gossamer {
namespace {

constexpr unsigned kSubjectBits = 8;

bool is_duration(Seconds seconds) { return std::isfinite(seconds) && seconds >= 0; }

bool is_valid_span(const WorkSpan& span) {
  return span.kind >= 0 && span.kind <= static_cast<std::int32_t>(StageStep::Kind::update) &&
         span.micro_batch >= 0 && is_duration(span.begin) && is_duration(span.end - span.begin);
}

}  // namespace

Frame encode_stage_message(std::uint64_t run_id, const StageMessage& message) {
  return make_frame({.type = FrameType::stage,
                     .run_id = run_id,
                     .round = message.round,
                     .client = message.from,
                     .sequence = static_cast<std::uint64_t>(message.index) << kSubjectBits |
                                 static_cast<std::uint64_t>(message.subject),
                     .weight = message.weight,
                     .train_loss = message.loss,
                     .samples = message.count,
                     .elements = message.content.elements},
                    message.content.payload);
}

Result<StageMessage> decode_stage_message(Frame frame) {
  const FrameHeader& header = frame.header;
  if (header.type != FrameType::stage) return unexpected(header.type);
  const std::uint64_t subject = header.sequence & ((1U << kSubjectBits) - 1);
  if (subject >= kSubjects) return malformed("unknown subject " + std::to_string(subject));
  return StageMessage{.subject = static_cast<Subject>(subject),
                      .from = header.client,
                      .round = header.round,
                      .index = static_cast<std::int64_t>(header.sequence >> kSubjectBits),
                      .count = header.samples,
                      .weight = header.weight,
                      .loss = header.train_loss,
                      .content = {header.elements, std::move(frame.payload)}};
}

bool is_expected(const PipelinePlan& plan, const StageMessage& message, Node to) {
  const Subject subject = message.subject;
  const Node from = message.from;
  if (to == plan.leader())
    return subject >= Subject::ready && subject <= Subject::report && from >= 0 && from < plan.nodes();
  if (subject < Subject::predict || (subject == Subject::predict && plan.is_first(to)))
    return from == plan.leader();
  if (subject == Subject::gradient) return !plan.is_last(to) && from == to + 1;
  if (subject == Subject::segment) return plan.has_ring() && from == plan.ring_previous(to);
  return (subject == Subject::predict || subject >= Subject::batches) && !plan.is_first(to) && from == to - 1;
}

Compressed encode_stage_report(const StageReport& report) {
  const auto totals = std::as_bytes(std::span(&report.totals, 1));
  const auto spans = std::as_bytes(std::span(report.spans));
  ByteBuffer bytes(totals.size() + spans.size());
  std::ranges::copy(spans, std::ranges::copy(totals, bytes.begin()).out);
  return {0, SharedBytes::of(std::move(bytes))};
}

Result<StageReport> decode_stage_report(const Compressed& content) {
  StageReport report;
  const std::span<const std::byte> bytes = content.payload.bytes;
  constexpr std::size_t kHead = sizeof report.totals;
  if (bytes.size() < kHead || bytes.size() > kHead + StageReport::kMostSpans * sizeof(WorkSpan) ||
      !unpack_all({0, {nullptr, bytes.subspan(kHead)}}, report.spans))
    return malformed("a report of " + std::to_string(bytes.size()) + " bytes");
  std::memcpy(static_cast<void*>(&report.totals), bytes.data(), kHead);
  if (!is_duration(report.totals.busy) || !is_duration(report.totals.end) ||
      !std::ranges::all_of(report.spans, is_valid_span))
    return malformed("a report with invalid times");
  return report;
}

void reject(const PipelinePlan& plan, const StageMessage& message, const std::string& reason) {
  throw RunError("invalid data from " + plan.name_of(message.from) + " (" + reason + ")");
}

}  // namespace gossamer
