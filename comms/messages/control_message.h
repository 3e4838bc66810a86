#pragma once

#include <cereal/cereal.hpp>
#include <cereal/types/optional.hpp>
#include <cereal/types/string.hpp>
#include <cereal/types/variant.hpp>
#include <cereal/types/vector.hpp>
#include <cstring>
#include <span>
#include <type_traits>

#include "comms/codec.h"
#include "comms/frame.h"

// A control message is a struct, or a variant of structs, that cereal writes into a frame's payload. Each
// protocol has one frame type. The receiver still has to check the ranges of numbers and enumerations.
namespace gossamer {

class ControlWriter final : public cereal::OutputArchive<ControlWriter, cereal::AllowEmptyClassElision> {
 public:
  explicit ControlWriter(ByteBuffer& bytes) : OutputArchive(this), bytes_(bytes) {}
  void write(const void* data, std::size_t size) {
    const auto* first = static_cast<const std::byte*>(data);
    bytes_.insert(bytes_.end(), first, first + size);
  }

 private:
  ByteBuffer& bytes_;
};

class ControlReader final : public cereal::InputArchive<ControlReader, cereal::AllowEmptyClassElision> {
 public:
  explicit ControlReader(std::span<const std::byte> bytes) : InputArchive(this), bytes_(bytes) {}
  void read(void* data, std::size_t size) {
    if (size > bytes_.size()) throw cereal::Exception("it is too short");
    if (size > 0) std::memcpy(data, bytes_.data(), size);
    bytes_ = bytes_.subspan(size);
  }
  std::span<const std::byte> rest() const noexcept { return bytes_; }
  std::size_t bytes_left() const noexcept { return bytes_.size(); }

 private:
  std::span<const std::byte> bytes_;
};

template <class T>
requires std::is_arithmetic_v<T>
void CEREAL_SAVE_FUNCTION_NAME(ControlWriter& archive, const T& value) {
  archive.write(&value, sizeof value);
}
template <class T>
requires std::is_arithmetic_v<T>
void CEREAL_LOAD_FUNCTION_NAME(ControlReader& archive, T& value) {
  if constexpr (std::is_same_v<T, bool>) {
    std::uint8_t byte = 0;
    archive.read(&byte, 1);
    if (byte > 1) throw cereal::Exception("a flag is neither 0 nor 1");
    value = byte == 1;
  } else {
    archive.read(&value, sizeof value);
  }
}

template <class T>
void CEREAL_SAVE_FUNCTION_NAME(ControlWriter& archive, const cereal::BinaryData<T>& memory) {
  archive.write(memory.data, memory.size);
}
template <class T>
void CEREAL_LOAD_FUNCTION_NAME(ControlReader& archive, cereal::BinaryData<T>& memory) {
  archive.read(memory.data, memory.size);
}

template <class T>
void CEREAL_SAVE_FUNCTION_NAME(ControlWriter& archive, const cereal::SizeTag<T>& tag) {
  archive(tag.size);
}
// Reads and bounds a list's size, which cereal allocates up front. Each element takes at least one byte.
template <class T>
void CEREAL_LOAD_FUNCTION_NAME(ControlReader& archive, cereal::SizeTag<T>& tag) {
  archive(tag.size);
  if (tag.size > archive.bytes_left()) throw cereal::Exception("a list is longer than the message");
}

// Bounds a list's memory before cereal reads it: an element must take at least a quarter of its memory on the
// wire, as an empty string does.
template <class T>
void prologue(ControlReader& archive, const std::vector<T>& /*list*/) {
  constexpr std::size_t kMostGrowth = 4;
  cereal::size_type size = 0;
  if (archive.bytes_left() < sizeof size) return;
  std::memcpy(&size, archive.rest().data(), sizeof size);
  if (size > kMostGrowth * archive.bytes_left() / sizeof(T))
    throw cereal::Exception("a list is longer than the message");
}

template <class Archive, class T>
requires std::is_same_v<Archive, ControlWriter> || std::is_same_v<Archive, ControlReader>
void CEREAL_SERIALIZE_FUNCTION_NAME(Archive& archive, cereal::NameValuePair<T>& named) {
  archive(named.value);
}

// Encodes a control message as a frame. `client` is the sender or the receiver, whichever is not the server.
template <class Message>
Frame encode_control(FrameType type, std::uint64_t run_id, ClientId client, const Message& message) {
  ByteBuffer bytes;
  ControlWriter archive(bytes);
  archive(message);
  return make_frame({.type = type, .run_id = run_id, .client = client}, SharedBytes::of(std::move(bytes)));
}

// Decodes a control message. Returns `malformed` unless the payload is one Message of at most `most_bytes`.
template <class Message>
Result<Message> decode_control(const Frame& frame, FrameType type, std::size_t most_bytes) {
  if (frame.header.type != type) return unexpected(frame.header.type);
  if (frame.payload.size() > most_bytes)
    return malformed("a control message of " + std::to_string(frame.payload.size()) + " bytes");
  ControlReader archive(frame.payload.bytes);
  Message message{};
  try {
    archive(message);
  } catch (const cereal::Exception& error) {
    return malformed(std::string("an invalid control message: ") + error.what());
  }
  if (archive.bytes_left() > 0) return malformed("an invalid control message: it is too long");
  return message;
}

}  // namespace gossamer

// cereal needs the reader paired with the writer to serialise enumerations.
CEREAL_SETUP_ARCHIVE_TRAITS(gossamer::ControlReader, gossamer::ControlWriter)
