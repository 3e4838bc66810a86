#include "pipeline/messages.h"

#include <gtest/gtest.h>

#include <cmath>

namespace gossamer {
namespace {

StageReport longest_report() {
  return {{1, 2, 3, 4, 5}, std::vector<WorkSpan>(StageReport::kMostSpans, {1, 2, 0.5, 0.75}), 6, 7, 8};
}

Frame frame_of(StageControl control) {
  return encode_stage_message(1, control_message(std::move(control), 9));
}

template <class Control>
Control after_the_wire(const Control& control, Subject subject) {
  Frame frame = frame_of(control);
  EXPECT_EQ(frame.header,
            make_frame({.type = FrameType::pipeline, .run_id = 1, .round = 9}, frame.payload).header);
  frame.header.client = 4;
  const StageMessage message = decode_stage_message(frame).value();
  EXPECT_EQ(std::tuple(message.subject, message.round, message.from), std::tuple(subject, 9, 4));
  return std::get<Control>(message.control);
}

TEST(StageMessages, KeepTheFieldsOfControlMessages) {
  const BlockRange blocks = after_the_wire(SetUpStage{{2, 5}}, Subject::set_up).blocks;
  EXPECT_EQ(std::tuple(blocks.first, blocks.end), std::tuple(2U, 5U));
  const CopyStageVector copy = after_the_wire(CopyStageVector{true, StageVector::state, 3, 4}, Subject::copy);
  EXPECT_EQ(std::tuple(copy.to_stage, copy.vector, copy.offset, copy.size),
            std::tuple(true, StageVector::state, 3U, 4U));
  const TrainStage train = after_the_wire(TrainStage{6, 7}, Subject::train);
  EXPECT_EQ(std::tuple(train.steps, train.rate_round), std::tuple(6, 7));
  EXPECT_EQ(after_the_wire(StageReady{8}, Subject::ready).state_floats, 8U);

  const StageReport report = after_the_wire(longest_report(), Subject::report);
  const auto [up, down, busy, end, rss] = report.totals;
  EXPECT_EQ(std::tuple(up, down, busy, end, rss), std::tuple(1U, 2U, 3, 4, 5));
  EXPECT_EQ(std::tuple(report.weight, report.train_loss, report.samples), std::tuple(6, 7, 8));
  ASSERT_EQ(report.spans.size(), StageReport::kMostSpans);
  const WorkSpan span = report.spans.back();
  EXPECT_EQ(std::tuple(span.kind, span.micro_batch, span.begin, span.end), std::tuple(1, 2, 0.5, 0.75));
}

TEST(StageMessages, SendATensorWithoutACopy) {
  const std::vector<float> values{1, 2, 3};
  const StageMessage sent{.subject = Subject::segment,
                          .from = 1,
                          .round = 2,
                          .index = 3,
                          .weight = 4,
                          .content = pack<float>(values)};
  const Frame frame = encode_stage_message(1, sent);
  EXPECT_EQ(frame.wire_bytes(), sent.traffic_bytes());
  const StageMessage got = decode_stage_message(frame).value();
  EXPECT_EQ(std::tuple(got.subject, got.from, got.round, got.index, got.weight),
            std::tuple(Subject::segment, 1, 2, 3, 4));
  EXPECT_EQ(got.content.payload.bytes.data(), sent.content.payload.bytes.data());
}

TEST(StageMessages, RefuseInvalidFrames) {
  for (const std::uint64_t subject : {static_cast<std::uint64_t>(Subject::report), std::uint64_t{kSubjects}})
    EXPECT_FALSE(decode_stage_message(make_frame({.type = FrameType::stage, .sequence = subject}, {})));
  Frame other = frame_of(StageReady{});
  other.header.type = FrameType::copies;
  EXPECT_FALSE(decode_stage_message(other));
  Frame truncated = frame_of(StageReady{});
  truncated.payload.bytes = truncated.payload.bytes.first(truncated.payload.size() - 1);
  EXPECT_FALSE(decode_stage_message(truncated));
  EXPECT_FALSE(
      decode_stage_message(frame_of(StageReport{{}, std::vector<WorkSpan>(2 * StageReport::kMostSpans)})));
}

TEST(StageMessages, FindEachInvalidFieldOfAReport) {
  EXPECT_TRUE(longest_report().is_valid());
  std::vector<StageReport> reports(10, longest_report());
  reports[0].totals.busy = -1;
  reports[1].totals.end = NAN;
  reports[2].spans.push_back({});
  reports[3].spans[1].kind = 99;
  reports[4].spans[1].micro_batch = -1;
  reports[5].spans[1].end = 0.25;
  reports[6].weight = -1;
  reports[7].weight = INFINITY;
  reports[8].train_loss = NAN;
  reports[9].samples = -1;
  for (std::size_t i = 0; i < reports.size(); ++i) EXPECT_FALSE(reports[i].is_valid()) << i;
}

}  // namespace
}  // namespace gossamer
