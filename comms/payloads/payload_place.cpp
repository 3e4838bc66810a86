#include "comms/payloads/payload_place.h"

#include <cstring>
#include <utility>

namespace gossamer {
namespace {

class BufferPlace final : public PayloadPlace {
 public:
  BufferPlace(std::shared_ptr<SpareBuffer> spare, std::size_t bytes, std::shared_ptr<const void> token)
      : spare_(std::move(spare)), bytes_(spare_->take(bytes)), token_(std::move(token)) {}

  void write(std::size_t offset, std::span<const std::byte> piece) override {
    std::memcpy(bytes_.data() + offset, piece.data(), piece.size());
  }
  SharedBytes take() override {
    using Owners = std::pair<std::shared_ptr<const void>, std::shared_ptr<const void>>;
    SharedBytes lent = spare_->lend(std::move(bytes_));
    if (token_) lent.owner = std::make_shared<Owners>(std::move(token_), std::move(lent.owner));
    return lent;
  }

 private:
  std::shared_ptr<SpareBuffer> spare_;
  ByteBuffer bytes_;
  std::shared_ptr<const void> token_;
};

class FloatsPlace final : public PayloadPlace {
 public:
  explicit FloatsPlace(std::size_t bytes)
      : bytes_(bytes), floats_((bytes + sizeof(float) - 1) / sizeof(float)) {}

  void write(std::size_t offset, std::span<const std::byte> piece) override {
    std::memcpy(std::as_writable_bytes(std::span(floats_)).data() + offset, piece.data(), piece.size());
  }
  SharedBytes take() override {
    SharedFloats floats = reusable_floats(std::move(floats_));
    return {std::move(floats.owner), std::as_bytes(floats.values).first(bytes_)};
  }

 private:
  std::size_t bytes_;
  FloatBuffer floats_;
};

}  // namespace

std::unique_ptr<PayloadPlace> place_in_buffer(std::shared_ptr<SpareBuffer> spare, std::size_t bytes,
                                              std::shared_ptr<const void> token) {
  return std::make_unique<BufferPlace>(std::move(spare), bytes, std::move(token));
}

std::unique_ptr<PayloadPlace> place_in_floats(std::size_t bytes) {
  return std::make_unique<FloatsPlace>(bytes);
}

}  // namespace gossamer
