#include "comms/joining/run_description.h"

#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "comms/messages/control_message.h"

namespace gossamer {
namespace {

// The payload is a sequence of 64-bit numbers, and of texts that follow their length.
constexpr std::uint64_t kMostDescribedFloats = std::uint64_t{1} << 40U;
constexpr std::size_t kNumberBytes = sizeof(std::uint64_t);

std::uint64_t read_at_most(ControlReader& reader, std::uint64_t most) {
  std::uint64_t number = 0;
  reader(number);
  if (number > most) throw cereal::Exception("a number is out of range");
  return number;
}

// Reads a tensor that begins at `offset`. Its start and its end are at most kMostDescribedFloats.
TensorSpec read_described_tensor(ControlReader& reader, std::size_t offset) {
  TensorSpec tensor{"", {}, offset, 1, TensorRole::parameter};
  reader(tensor.name);
  tensor.role =
      static_cast<TensorRole>(read_at_most(reader, static_cast<std::uint64_t>(TensorRole::companion)));
  tensor.personal = read_at_most(reader, 1) == 1;
  tensor.type = static_cast<TensorType>(read_at_most(reader, kTensorTypes - 1));
  tensor.shape.resize(read_at_most(reader, reader.bytes_left() / kNumberBytes));
  const std::uint64_t room = kMostDescribedFloats - std::min<std::uint64_t>(offset, kMostDescribedFloats);
  for (std::int64_t& extent : tensor.shape) {
    extent = static_cast<std::int64_t>(read_at_most(reader, room / std::max<std::size_t>(tensor.size, 1)));
    tensor.size *= static_cast<std::size_t>(extent);
  }
  return tensor;
}

void read_description(ControlReader& reader, RunDescription& description) {
  reader(description.digest, description.layout_fingerprint, description.max_payload);
  description.tensors_only = read_at_most(reader, 1) == 1;
  for (auto left = read_at_most(reader, reader.bytes_left() / (2 * kNumberBytes)); left > 0; --left) {
    std::string key;
    reader(key);
    reader(description.keys[key]);
  }
  description.tensors.resize(read_at_most(reader, reader.bytes_left() / (5 * kNumberBytes)));
  std::size_t floats = 0;
  for (TensorSpec& tensor : description.tensors) {
    tensor = read_described_tensor(reader, floats);
    floats += tensor.size;
  }
  if (reader.bytes_left() > 0) throw cereal::Exception("it is too long");
}

}  // namespace

Frame encode_description(const RunDescription& description) {
  const auto number = [](auto value) { return static_cast<std::uint64_t>(value); };
  ByteBuffer payload;
  ControlWriter writer(payload);
  writer(description.digest, description.layout_fingerprint, description.max_payload,
         number(description.tensors_only), number(description.keys.size()));
  for (const auto& [key, value] : description.keys) writer(key, value);
  writer(number(description.tensors.size()));
  for (const TensorSpec& tensor : description.tensors)
    writer(tensor.name, number(tensor.role), number(tensor.personal), number(tensor.type), tensor.shape);
  return make_frame({.type = FrameType::description}, SharedBytes::of(std::move(payload)));
}

Frame description_frame(std::string_view payload) {
  const auto bytes = std::as_bytes(std::span(payload));
  return make_frame({.type = FrameType::description},
                    SharedBytes::of(ByteBuffer(bytes.begin(), bytes.end())));
}

Result<RunDescription> decode_description(const Frame& frame) {
  if (frame.header.type != FrameType::description) return unexpected(frame.header.type);
  if (frame.payload.size() > kMostDescriptionBytes)
    return malformed("description of " + std::to_string(frame.payload.size()) + " bytes; at most " +
                     std::to_string(kMostDescriptionBytes));
  ControlReader reader(frame.payload.bytes);
  RunDescription description;
  try {
    read_description(reader, description);
  } catch (const cereal::Exception&) {
    return malformed("description with a length or a number out of range");
  }
  if (!std::ranges::is_sorted(description.tensors, {}, &TensorSpec::role))
    return malformed("description whose tensors are not in the order of their roles");
  return description;
}

}  // namespace gossamer
