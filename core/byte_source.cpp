#include "core/byte_source.h"

#include <algorithm>

#include "core/checksum.h"

namespace gossamer {
namespace {

class Concatenation final : public ByteSource {
 public:
  explicit Concatenation(std::vector<SharedBytes> parts) : parts_(std::move(parts)) {
    for (const SharedBytes& part : parts_) size_ += part.size();
  }

  std::size_t size() const noexcept override { return size_; }

  std::uint64_t checksum() const override {
    RunningScan seen;
    for_each_piece({nullptr, {}, false, this}, [&](std::span<const std::byte> piece) { seen.add(piece); });
    return seen.result().checksum;
  }

  void read(std::size_t offset, std::span<std::byte> into) const override {
    for (const SharedBytes& part : parts_) {
      const std::size_t skipped = std::min(offset, part.size());
      const std::size_t count = std::min(into.size(), part.size() - skipped);
      if (count > 0) read_bytes(part, skipped, into.first(count));
      offset -= skipped;
      into = into.subspan(count);
    }
  }

 private:
  std::vector<SharedBytes> parts_;
  std::size_t size_ = 0;
};

}  // namespace

SharedBytes bytes_backed_by(std::shared_ptr<const ByteSource> source, bool finite) {
  const ByteSource* const address = source.get();
  return {std::move(source), {}, finite, address};
}

void read_bytes(const SharedBytes& all, std::size_t offset, std::span<std::byte> into) {
  if (all.source != nullptr) return all.source->read(offset, into);
  std::ranges::copy(all.bytes.subspan(offset, into.size()), into.begin());
}

std::span<const std::byte> view_bytes(const SharedBytes& all, std::size_t offset, std::size_t size,
                                      ByteBuffer& room) {
  if (all.source == nullptr) return all.bytes.subspan(offset, size);
  room.resize(size);
  all.source->read(offset, room);
  return room;
}

void for_each_piece(const SharedBytes& all, const std::function<void(std::span<const std::byte>)>& use) {
  ByteBuffer room;
  for (std::size_t offset = 0; offset < all.size(); offset += kPieceBytes)
    use(view_bytes(all, offset, std::min(kPieceBytes, all.size() - offset), room));
}

SharedBytes in_memory(const SharedBytes& all) {
  if (all.source == nullptr) return all;
  ByteBuffer bytes(all.size());
  all.source->read(0, bytes);
  SharedBytes loaded = SharedBytes::of(std::move(bytes));
  loaded.finite = all.finite;
  return loaded;
}

SharedBytes concatenated(std::vector<SharedBytes> parts) {
  return bytes_backed_by(std::make_shared<const Concatenation>(std::move(parts)), false);
}

}  // namespace gossamer
