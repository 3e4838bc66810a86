#include "comms/copies/copy_codec.h"

#include <gtest/gtest.h>

#include <cmath>

#include "comms/peer_codec.h"

namespace gossamer {
namespace {

template <class Sent>
Result<Sent> sent_as_copies(const Sent& message) {
  return decode_copy_message_as<Sent>(encode_copy_message(1, message));
}

CopyCommand command_of(std::vector<ShardOrder> orders) {
  return {CopyCommand::Kind::show, 7, 6, 2, std::move(orders)};
}

TEST(CopyCodec, KeepsEveryField) {
  const CopyRegistration registration = sent_as_copies(CopyRegistration{"tcp://here:1", 9}).value();
  EXPECT_EQ(registration.address, "tcp://here:1");
  EXPECT_EQ(registration.position, 9U);

  const CopyRoster roster{{"", "ipc://a", std::string(kMaxAddressBytes, 'a')}};
  EXPECT_EQ(sent_as_copies(roster).value().addresses, roster.addresses);
  EXPECT_EQ(encode_copy_message(1, roster, 5).header.client, 5);

  const std::vector<ShardOrder> orders(kOrdersPerFrame, {ShardOrder::Kind::add, 3, 4, 0.5});
  const CopyCommand command = sent_as_copies(command_of(orders)).value();
  EXPECT_EQ(command.kind, CopyCommand::Kind::show);
  EXPECT_EQ(std::tuple(command.position, command.holders, command.range), std::tuple(7U, 6U, 2U));
  EXPECT_EQ(command.orders, orders);

  const PartReceipt notice = sent_as_copies(PartReceipt{1, 2, 3, 4, false, {5, 6, 7}}).value();
  EXPECT_EQ(std::tuple(notice.client, notice.range, notice.serving, notice.checksum, notice.well),
            std::tuple(1, 2U, 3U, 4U, false));
  EXPECT_EQ(std::tuple(notice.traffic.down, notice.traffic.up, notice.traffic.copies),
            std::tuple(5U, 6U, 7U));

  EXPECT_TRUE(sent_as_copies(CopyDone{}).ok());
}

TEST(CopyCodec, RefusesValuesOutOfRange) {
  using Kind = ShardOrder::Kind;
  for (const ShardOrder& order : std::vector<ShardOrder>{
           {Kind{0}}, {Kind{19}}, {Kind::add, -1}, {Kind::add, 0, -1}, {Kind::add, 0, 0, NAN}})
    EXPECT_FALSE(sent_as_copies(command_of({order})).ok());
  EXPECT_FALSE(sent_as_copies(command_of(std::vector<ShardOrder>(kOrdersPerFrame + 1))).ok());
  EXPECT_FALSE(sent_as_copies(CopyCommand{CopyCommand::Kind{0}}).ok());
  EXPECT_FALSE(sent_as_copies(CopyCommand{CopyCommand::Kind{6}}).ok());
  EXPECT_FALSE(sent_as_copies(PartReceipt{.client = -1}).ok());
  EXPECT_FALSE(sent_as_copies(CopyRoster{{std::string(kMaxAddressBytes + 1, 'a')}}).ok());
  EXPECT_FALSE(sent_as_copies(CopyRoster{{"a\nb"}}).ok());
  EXPECT_FALSE(sent_as_copies(CopyRegistration{std::string(1U << 16U, 'a')}).ok());
}

TEST(CopyCodec, RefusesOtherMessagesAndCutOnes) {
  EXPECT_FALSE(decode_copy_message(encode_orders(1, {})).ok());
  const Frame frame = encode_copy_message(1, command_of({{}}));
  EXPECT_FALSE(decode_copy_message_as<CopyDone>(frame).ok());
  for (std::size_t size = 0; size < frame.payload.size(); ++size)
    EXPECT_FALSE(
        decode_copy_message(make_frame(frame.header, {nullptr, frame.payload.bytes.first(size)})).ok());
}

TEST(CopyCodec, OnlySectionsAndStatesGetARange) {
  const auto passes = [](FrameType type) {
    return check_header(tagged_with_range({{.type = type}, {}}, 2).header, 0).ok();
  };
  EXPECT_TRUE(passes(FrameType::section));
  EXPECT_TRUE(passes(FrameType::state));
  EXPECT_FALSE(passes(FrameType::update));
  EXPECT_FALSE(passes(FrameType::copies));
}

TEST(CopyCodec, CutsOrdersIntoFrames) {
  EXPECT_TRUE(per_frame({}).empty());
  const std::vector<ShardOrder> orders(kOrdersPerFrame + 1);
  const auto pieces = per_frame(orders);
  ASSERT_EQ(pieces.size(), 2U);
  EXPECT_EQ(pieces[0].size(), kOrdersPerFrame);
  EXPECT_EQ(pieces[1].size(), 1U);
  EXPECT_EQ(pieces[1].data(), &orders.back());
}

}  // namespace
}  // namespace gossamer
