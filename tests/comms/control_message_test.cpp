#include "comms/messages/control_message.h"

#include <gtest/gtest.h>

namespace gossamer {
namespace {

struct Invitation {
  bool is_urgent = false;
  std::vector<std::string> addresses;
  std::optional<std::int64_t> step;

  bool operator==(const Invitation&) const = default;
  template <class Archive>
  void serialize(Archive& archive) {
    archive(is_urgent, addresses, step);
  }
};
using Sample = std::variant<std::monostate, Invitation>;

// After the variant's index of four bytes.
constexpr std::size_t kFlagAt = 4;
constexpr std::size_t kLengthAt = 5;

Invitation invitation() { return {true, {"tcp://a:1", "", "tcp://b:2"}, 7}; }

ByteBuffer sample_bytes() {
  const Frame frame = encode_control(FrameType::membership, 1, 2, Sample{invitation()});
  return {frame.payload.bytes.begin(), frame.payload.bytes.end()};
}

Result<Sample> read_sample(ByteBuffer bytes, std::size_t most_bytes = 1000) {
  return decode_control<Sample>(
      make_frame({.type = FrameType::membership}, SharedBytes::of(std::move(bytes))), FrameType::membership,
      most_bytes);
}

TEST(ControlMessage, ArrivesAsItWasSent) {
  const auto read = read_sample(sample_bytes());
  ASSERT_TRUE(read);
  EXPECT_EQ(std::get<Invitation>(read.value()), invitation());
}

TEST(ControlMessage, IsRefusedIfItIsShorterOrLongerOrOversized) {
  const ByteBuffer whole = sample_bytes();
  for (std::size_t size = 0; size <= whole.size() + 1; ++size) {
    ByteBuffer bytes = whole;
    bytes.resize(size, std::byte{0});
    EXPECT_EQ(read_sample(bytes).ok(), size == whole.size()) << size;
  }
  EXPECT_FALSE(read_sample(whole, whole.size() - 1));
}

TEST(ControlMessage, IsRefusedUnderAnotherFrameType) {
  EXPECT_FALSE(
      decode_control<Sample>(encode_control(FrameType::copies, 1, 2, Sample{}), FrameType::membership, 100));
}

TEST(ControlMessage, RefusesAnInvalidIndexFlagOrLength) {
  for (const std::size_t at : {std::size_t{0}, kFlagAt - 1, kFlagAt, kLengthAt + 6}) {
    ByteBuffer bytes = sample_bytes();
    bytes[at] = std::byte{0xFF};
    EXPECT_FALSE(read_sample(bytes)) << at;
  }
}

TEST(ControlMessage, AllocatesAtMostFourTimesItsSize) {
  for (const std::uint64_t texts : {1000, 8000}) {
    ByteBuffer bytes(sizeof texts + 8000, std::byte{0});
    std::memcpy(bytes.data(), &texts, sizeof texts);
    ControlReader reader(bytes);
    std::vector<std::string> list;
    if (texts == 1000) {
      reader(list);
      EXPECT_EQ(list.size(), texts);
    } else {
      EXPECT_THROW(reader(list), cereal::Exception);
    }
    EXPECT_LE(list.capacity() * sizeof(std::string), 4 * bytes.size());
  }
}

}  // namespace
}  // namespace gossamer
