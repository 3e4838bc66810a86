#include "comms/payloads/long_payloads.h"

#include <gtest/gtest.h>

#include <limits>

#include "tests/comms/example_frames.h"

namespace gossamer {
namespace {

using Clock = IncomingPayloads::Clock;

constexpr std::uint64_t kRoom = 64U << 20U;
constexpr std::size_t kLength = 3 * kFirstPart + 5 * kChunk / 2 + 3;

// A sender and a receiver with nothing between them but this loop.
class Line {
 public:
  explicit Line(IncomingPayloads& incoming, Rank rank = 1) : incoming_(incoming), rank_(rank) {}

  // Moves at most so many messages; what has arrived as a whole by then.
  std::optional<Frame> carry(OutgoingPayload& outgoing,
                             std::size_t messages = std::numeric_limits<std::size_t>::max()) {
    while (messages > 0) {
      const auto part = outgoing.next();
      if (!part) return std::nullopt;
      outgoing.went();
      --messages;
      bytes_ += part->payload.size();
      if (part->header.type == FrameType::chunk) {
        auto whole = incoming_.add(rank_, *part);
        EXPECT_TRUE(whole.ok());
        if (whole.ok() && whole.value()) return *std::move(whole).value();
      } else {
        EXPECT_FALSE(incoming_.begin(rank_, *part, now_));
      }
      answer(outgoing);
    }
    return std::nullopt;
  }
  void answer(OutgoingPayload& outgoing) {
    for (const auto& [to, want] : incoming_.wants()) {
      EXPECT_EQ(to, rank_);
      EXPECT_TRUE(outgoing.hear(want.header));
    }
  }
  std::uint64_t bytes() const { return bytes_; }

 private:
  IncomingPayloads& incoming_;
  Rank rank_;
  Clock::time_point now_ = Clock::now();
  std::uint64_t bytes_ = 0;
};

Frame example(ClientId client = 1, std::size_t length = kLength) {
  return update_frame(client, 1, random_bytes(length, 1));
}

TEST(LongPayloads, ArriveAsTheyWere) {
  for (const std::size_t length : {kFirstPart + 1, kFirstPart + kChunk, kLength, std::size_t{40'000'000}}) {
    IncomingPayloads incoming(kRoom);
    Line line(incoming);
    const Frame sent = example(1, length);
    OutgoingPayload outgoing(sent);
    const auto arrived = line.carry(outgoing);
    ASSERT_TRUE(arrived) << length;
    EXPECT_TRUE(outgoing.is_done());
    EXPECT_EQ(arrived->header, sent.header);
    EXPECT_TRUE(equal(arrived->payload, sent.payload));
    EXPECT_EQ(line.bytes(), length);
    EXPECT_EQ(incoming.bytes(), 0U);
  }
}

TEST(LongPayloads, SayWhetherTheirFloatsAreFinite) {
  for (const bool finite : {true, false}) {
    FloatBuffer floats(kLength / sizeof(float), 1.5F);
    if (!finite) floats[floats.size() - 7] = std::numeric_limits<float>::infinity();
    const SharedFloats shared = SharedFloats::of(std::move(floats));
    IncomingPayloads incoming(kRoom);
    OutgoingPayload outgoing(update_frame(1, 1, {shared.owner, std::as_bytes(shared.values)}));
    const auto arrived = Line(incoming).carry(outgoing);
    ASSERT_TRUE(arrived);
    EXPECT_EQ(arrived->payload.finite, finite);
  }
}

TEST(LongPayloads, GoOnAfterABreak) {
  IncomingPayloads incoming(kRoom);
  Line first(incoming, 1);
  OutgoingPayload broken(example());
  EXPECT_FALSE(first.carry(broken, 4));
  incoming.lose(1, Clock::now());
  Line second(incoming, 2);
  OutgoingPayload again(example());
  const auto arrived = second.carry(again);
  ASSERT_TRUE(arrived);
  EXPECT_TRUE(equal(arrived->payload, example().payload));
  // All but the first part, which always travels, moves once.
  EXPECT_EQ(first.bytes() + second.bytes(), kLength + kFirstPart);
}

TEST(LongPayloads, OfOthersAreNotTakenUp) {
  IncomingPayloads incoming(kRoom);
  Line first(incoming, 1);
  OutgoingPayload broken(example(1));
  EXPECT_FALSE(first.carry(broken, 4));
  incoming.lose(1, Clock::now());
  Line second(incoming, 2);
  OutgoingPayload other(example(2));
  EXPECT_TRUE(second.carry(other));
  EXPECT_EQ(second.bytes(), kLength);
}

TEST(LongPayloads, WaitForRoom) {
  IncomingPayloads incoming(kLength + 1);
  Line first(incoming, 1), second(incoming, 2);
  OutgoingPayload one(example(1)), two(example(2));
  EXPECT_FALSE(first.carry(one, 2));
  EXPECT_FALSE(second.carry(two)) << "nobody has asked for more than its first part";
  EXPECT_EQ(second.bytes(), kFirstPart);
  EXPECT_EQ(incoming.bytes(), kLength);
  EXPECT_TRUE(first.carry(one));
  second.answer(two);
  const auto arrived = second.carry(two);
  ASSERT_TRUE(arrived);
  EXPECT_TRUE(equal(arrived->payload, example(2).payload));
  EXPECT_EQ(second.bytes(), kLength + kFirstPart);
}

TEST(LongPayloads, OneFitsHoweverLongItIs) {
  IncomingPayloads incoming(1);
  OutgoingPayload outgoing(example());
  EXPECT_TRUE(Line(incoming).carry(outgoing));
}

TEST(LongPayloads, HalfOnesAreKeptForAWhileOnly) {
  IncomingPayloads incoming(kRoom);
  OutgoingPayload outgoing(example());
  EXPECT_FALSE(Line(incoming).carry(outgoing, 3));
  const Clock::time_point now = Clock::now();
  incoming.lose(1, now);
  incoming.forget_old(now + IncomingPayloads::kKept);
  EXPECT_EQ(incoming.bytes(), kLength);
  incoming.forget_old(now + IncomingPayloads::kKept + std::chrono::seconds(1));
  EXPECT_EQ(incoming.bytes(), 0U);
}

TEST(LongPayloads, HalfOnesMakeRoom) {
  IncomingPayloads incoming(kLength);
  OutgoingPayload broken(example(1)), whole(example(2));
  EXPECT_FALSE(Line(incoming, 1).carry(broken, 3));
  incoming.lose(1, Clock::now());
  EXPECT_TRUE(Line(incoming, 2).carry(whole));
  EXPECT_EQ(incoming.bytes(), 0U);
}

TEST(LongPayloads, WhatWasNotAskedForIsAFault) {
  IncomingPayloads incoming(kRoom);
  const auto chunk = [](std::uint64_t at, std::size_t length) {
    return Frame{{.type = FrameType::chunk, .sequence = at, .payload_bytes = length},
                 random_bytes(length, 1)};
  };
  EXPECT_FALSE(incoming.add(1, chunk(0, kChunk)).ok()) << "of no payload";
  for (const Frame& bad : {chunk(0, kChunk), chunk(kFirstPart + kChunk, kChunk),
                           chunk(kFirstPart, kChunk - 1), chunk(kFirstPart, 0)}) {
    OutgoingPayload outgoing(example());
    EXPECT_FALSE(Line(incoming).carry(outgoing, 1));
    EXPECT_FALSE(incoming.add(1, bad).ok());
    EXPECT_EQ(incoming.bytes(), 0U) << "its payload goes with it";
  }
  OutgoingPayload first(example()), second(example());
  EXPECT_FALSE(Line(incoming).carry(first, 1));
  EXPECT_TRUE(incoming.begin(1, *second.next(), Clock::now())) << "one at a time";
}

TEST(LongPayloads, AChangedByteIsFound) {
  Frame changed = example();
  changed.header.payload_checksum ^= 1U;
  IncomingPayloads incoming(kRoom);
  OutgoingPayload outgoing(changed);
  for (;;) {
    const auto part = outgoing.next();
    ASSERT_TRUE(part);
    outgoing.went();
    if (part->header.type != FrameType::chunk) {
      EXPECT_FALSE(incoming.begin(1, *part, Clock::now()));
    } else if (const auto whole = incoming.add(1, *part); !whole.ok()) {
      EXPECT_EQ(whole.fault().reason, "payload checksum is wrong");
      break;
    }
    for (const auto& [to, want] : incoming.wants()) EXPECT_TRUE(outgoing.hear(want.header));
  }
  EXPECT_TRUE(outgoing.is_done());
}

TEST(LongPayloads, ASenderDoesNotObeyAnyWant) {
  const auto want = [](std::uint64_t from, std::uint64_t until) {
    return FrameHeader{.type = FrameType::want, .sequence = from, .elements = until};
  };
  OutgoingPayload outgoing(example());
  EXPECT_FALSE(outgoing.hear(want(0, kLength))) << "before the first part has left";
  outgoing.went();
  EXPECT_FALSE(outgoing.hear(want(0, kLength + 1)));
  EXPECT_FALSE(outgoing.hear(want(2 * kChunk, kChunk)));
  EXPECT_FALSE(outgoing.hear(want(kLength, kLength)));
}

}  // namespace
}  // namespace gossamer
