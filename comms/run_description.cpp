#include "comms/run_description.h"

#include <algorithm>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

namespace gossamer {
namespace {

// The payload is a sequence of 64-bit numbers, and of texts that follow their length.
void put_number(std::string& payload, std::uint64_t number) {
  payload.append(reinterpret_cast<const char*>(&number), sizeof number);
}

void put_text(std::string& payload, std::string_view text) {
  put_number(payload, text.size());
  payload += text;
}

// Reads zeros and empty texts once it has failed.
class DescriptionReader {
 public:
  explicit DescriptionReader(std::span<const std::byte> bytes) : rest_(bytes) {}

  std::uint64_t number(std::uint64_t most = ~std::uint64_t{0}) {
    std::uint64_t value = 0;
    if (const auto bytes = take(sizeof value); !bytes.empty())
      std::memcpy(&value, bytes.data(), sizeof value);
    failed_ = failed_ || value > most;
    return failed_ ? 0 : value;
  }
  // A number of items that follow, each of at least `item_bytes`.
  std::size_t count(std::size_t item_bytes) { return number(rest_.size() / item_bytes); }
  std::string text() {
    const auto bytes = take(number());
    return bytes.empty() ? "" : std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  }
  bool is_complete() const noexcept { return !failed_ && rest_.empty(); }

 private:
  std::span<const std::byte> take(std::uint64_t size) {
    failed_ = failed_ || size > rest_.size();
    if (failed_) return {};
    return std::exchange(rest_, rest_.subspan(size)).first(size);
  }

  std::span<const std::byte> rest_;
  bool failed_ = false;
};

constexpr std::uint64_t kMostDescribedFloats = std::uint64_t{1} << 40U;
constexpr std::size_t kNumberBytes = sizeof(std::uint64_t);

// `offset` is at most kMostDescribedFloats, and so is the end of the tensor.
TensorSpec read_described_tensor(DescriptionReader& reader, std::size_t offset) {
  TensorSpec tensor{reader.text(), {}, offset, 1, TensorRole::parameter};
  tensor.role = static_cast<TensorRole>(reader.number(static_cast<std::uint64_t>(TensorRole::companion)));
  tensor.personal = reader.number(1) == 1;
  tensor.type = static_cast<TensorType>(reader.number(kTensorTypes - 1));
  tensor.shape.resize(reader.count(kNumberBytes));
  const std::uint64_t room = kMostDescribedFloats - std::min<std::uint64_t>(offset, kMostDescribedFloats);
  for (std::int64_t& extent : tensor.shape) {
    extent = static_cast<std::int64_t>(reader.number(room / std::max<std::size_t>(tensor.size, 1)));
    tensor.size *= static_cast<std::size_t>(extent);
  }
  return tensor;
}

}  // namespace

Frame encode_description(const RunDescription& description) {
  std::string payload;
  put_number(payload, description.digest);
  put_number(payload, description.layout_fingerprint);
  put_number(payload, description.max_payload);
  put_number(payload, description.tensors_only ? 1 : 0);
  put_number(payload, description.keys.size());
  for (const auto& [key, value] : description.keys) {
    put_text(payload, key);
    put_text(payload, value);
  }
  put_number(payload, description.tensors.size());
  for (const TensorSpec& tensor : description.tensors) {
    put_text(payload, tensor.name);
    put_number(payload, static_cast<std::uint64_t>(tensor.role));
    put_number(payload, tensor.personal ? 1 : 0);
    put_number(payload, static_cast<std::uint64_t>(tensor.type));
    put_number(payload, tensor.shape.size());
    for (const std::int64_t extent : tensor.shape) put_number(payload, static_cast<std::uint64_t>(extent));
  }
  return description_frame(payload);
}

Frame description_frame(std::string_view payload) {
  ByteBuffer bytes(payload.size());
  if (!payload.empty()) std::memcpy(bytes.data(), payload.data(), payload.size());
  return make_frame({.type = FrameType::description}, SharedBytes::of(std::move(bytes)));
}

Result<RunDescription> decode_description(const Frame& frame) {
  if (frame.header.type != FrameType::description) return unexpected(frame.header.type);
  if (frame.payload.size() > kMostDescriptionBytes)
    return malformed("description of " + std::to_string(frame.payload.size()) + " bytes; at most " +
                     std::to_string(kMostDescriptionBytes));
  DescriptionReader reader(frame.payload.bytes);
  RunDescription description;
  description.digest = reader.number();
  description.layout_fingerprint = reader.number();
  description.max_payload = reader.number();
  description.tensors_only = reader.number(1) == 1;
  for (std::size_t left = reader.count(2 * kNumberBytes); left > 0; --left) {
    std::string key = reader.text();
    description.keys[std::move(key)] = reader.text();
  }
  description.tensors.resize(reader.count(5 * kNumberBytes));
  std::size_t floats = 0;
  for (TensorSpec& tensor : description.tensors) {
    tensor = read_described_tensor(reader, floats);
    floats += tensor.size;
  }
  if (!reader.is_complete()) return malformed("description with a length or a number out of range");
  if (!std::ranges::is_sorted(description.tensors, {}, &TensorSpec::role))
    return malformed("description whose tensors are not in the order of their roles");
  return description;
}

}  // namespace gossamer
