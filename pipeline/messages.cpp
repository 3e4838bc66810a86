#include "pipeline/messages.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "comms/messages/control_message.h"
#include "compression/compressor.h"
#include "core/error.h"

namespace gossamer {
namespace {

constexpr unsigned kSubjectBits = 8;
constexpr std::size_t kMostControlBytes = 128 + StageReport::kMostSpans * sizeof(WorkSpan);
static_assert(std::variant_size_v<StageControl> == static_cast<std::size_t>(Subject::report) + 1);

bool is_valid_duration(Seconds seconds) { return std::isfinite(seconds) && seconds >= 0; }

bool is_valid_span(const WorkSpan& span) {
  return span.kind >= 0 && span.kind <= static_cast<std::int32_t>(StageStep::Kind::update) &&
         span.micro_batch >= 0 && is_valid_duration(span.begin) && is_valid_duration(span.end - span.begin);
}

}  // namespace

bool StageReport::is_valid() const {
  return is_valid_duration(totals.busy) && is_valid_duration(totals.end) && spans.size() <= kMostSpans &&
         std::ranges::all_of(spans, is_valid_span) && std::isfinite(weight) && weight >= 0 &&
         std::isfinite(train_loss) && samples >= 0;
}

std::size_t StageMessage::traffic_bytes() const {
  if (const auto* const report = std::get_if<StageReport>(&control))
    return kFrameHeaderBytes + sizeof report->totals + report->spans.size() * sizeof(WorkSpan);
  return kFrameHeaderBytes + (subject == Subject::set_up ? sizeof(BlockRange) : content.payload.size());
}

StageMessage control_message(StageControl control, Round round) {
  return {.subject = static_cast<Subject>(control.index()), .round = round, .control = std::move(control)};
}

StageMessage shard_section_message(ShardSection section) {
  return {.subject = Subject::section,
          .index = static_cast<std::int64_t>(section.number),
          .samples = static_cast<std::int64_t>(section.kind),
          .content = as_they_are(SharedFloats::of(std::move(section.values)))};
}

ShardSection section_from_message(const PipelinePlan& plan, const StageMessage& message) {
  const FrameHeader header{.type = FrameType::section,
                           .sequence = static_cast<std::uint64_t>(message.index),
                           .samples = message.samples,
                           .elements = message.content.elements};
  auto section = decode_section({header, message.content.payload});
  if (!section) reject_message(plan, message, section.fault().reason);
  return std::move(section).value();
}

Frame encode_stage_message(std::uint64_t run_id, const StageMessage& message) {
  if (message.is_control()) {
    Frame frame = encode_control(FrameType::pipeline, run_id, message.from, message.control);
    frame.header.round = message.round;
    return frame;
  }
  return make_frame({.type = FrameType::stage,
                     .run_id = run_id,
                     .round = message.round,
                     .client = message.from,
                     .sequence = static_cast<std::uint64_t>(message.index) << kSubjectBits |
                                 static_cast<std::uint64_t>(message.subject),
                     .weight = message.weight,
                     .samples = message.samples,
                     .elements = message.content.elements},
                    message.content.payload);
}

Result<StageMessage> decode_stage_message(Frame frame) {
  const FrameHeader& header = frame.header;
  if (header.type != FrameType::stage) {
    auto control = decode_control<StageControl>(frame, FrameType::pipeline, kMostControlBytes);
    if (!control) return control.fault();
    StageMessage message = control_message(std::move(control).value(), header.round);
    message.from = header.client;
    return message;
  }
  const std::uint64_t subject = header.sequence & ((1U << kSubjectBits) - 1);
  if (subject < std::variant_size_v<StageControl> || subject >= kSubjects)
    return malformed("unknown subject " + std::to_string(subject));
  return StageMessage{.subject = static_cast<Subject>(subject),
                      .from = header.client,
                      .round = header.round,
                      .index = static_cast<std::int64_t>(header.sequence >> kSubjectBits),
                      .samples = header.samples,
                      .weight = header.weight,
                      .content = {header.elements, std::move(frame.payload)}};
}

bool is_expected_by_node(const PipelinePlan& plan, const StageMessage& message, Node to) {
  const Subject subject = message.subject;
  const Node from = message.from;
  if (plan.is_non_leader_shard(to)) {
    if (from != plan.leader()) return plan.is_stage(from) && subject == Subject::update;
    return subject == Subject::set_up || subject == Subject::floats || subject == Subject::orders ||
           subject == Subject::section;
  }
  if (plan.is_non_leader_shard(from)) {
    if (to != plan.leader()) return subject == Subject::weights;
    return subject == Subject::ready || subject == Subject::section || subject == Subject::notice;
  }
  if (subject >= Subject::orders) return false;
  const bool is_answer =
      subject == Subject::ready || subject == Subject::report || subject == Subject::update;
  if (to == plan.leader()) return (is_answer || subject == Subject::floats) && plan.is_stage(from);
  if (subject == Subject::tokens || subject == Subject::features)
    return plan.is_first(to) ? from == plan.leader() : subject == Subject::features && from == to - 1;
  if (subject == Subject::gradient) return !plan.is_last(to) && from == to + 1;
  if (subject == Subject::segment) return plan.has_ring() && from == plan.ring_previous(to);
  if (subject >= Subject::batches) return !plan.is_first(to) && from == to - 1;
  return !is_answer && from == plan.leader();
}

void reject_message(const PipelinePlan& plan, const StageMessage& message, const std::string& reason) {
  throw RunError("invalid data from " + plan.name_of(message.from) + " (" + reason + ")");
}

}  // namespace gossamer
