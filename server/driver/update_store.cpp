#include "server/driver/update_store.h"

#include <sodium.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <string>
#include <tuple>
#include <utility>

#include "comms/payloads/long_payloads.h"
#include "core/byte_source.h"
#include "core/error.h"
#include "core/logging.h"
#include "privacy/clip.h"
#include "server/guards/normed_source.h"

namespace gossamer {

// One update's slot in the file. The file does not shrink during a run, since overwriting its pages is much
// faster than allocating new ones.
class UpdateStore::Slot final : public NormedSource {
 public:
  Slot(std::shared_ptr<UpdateStore> store, std::size_t index, const FrameHeader& header)
      : store_(std::move(store)), index_(index), size_(header.payload_bytes), sum_(header.payload_checksum) {
    if (store_->settings_.encrypts) crypto_stream_chacha20_keygen(key_.data());
  }
  ~Slot() override {
    sodium_memzero(key_.data(), key_.size());
    const std::lock_guard lock(store_->mutex_);
    store_->is_taken_[index_] = false;
  }
  Slot(const Slot&) = delete;
  Slot& operator=(const Slot&) = delete;

  std::size_t size() const noexcept override { return size_; }
  std::uint64_t checksum() const override { return sum_; }
  void read(std::size_t offset, std::span<std::byte> into) const override {
    if (!failure_.empty()) throw RunError(failure_);
    store_->file_->read(begin() + offset, into);
    if (store_->settings_.encrypts) apply_cipher(offset, into);
  }
  std::optional<double> norm() const override {
    store_->takes_norms_ = true;
    return normed_ == size_ && failure_.empty() ? std::optional(norm_.result()) : std::nullopt;
  }

  // Writes a piece, and only records a failure: the transport's thread must go on, to tell the clients.
  void write(std::size_t offset, std::span<const std::byte> piece) {
    if (!failure_.empty()) return;
    if (store_->takes_norms_) add_to_norm(offset, piece);
    ByteBuffer sealed;
    if (store_->settings_.encrypts) {
      sealed.assign(piece.begin(), piece.end());
      apply_cipher(offset, sealed);
      piece = sealed;
    }
    try {
      store_->file_->write(begin() + offset, piece);
    } catch (const RunError& error) {
      failure_ = error.what();
    }
  }

 private:
  std::uint64_t begin() const { return index_ * store_->slot_bytes(); }

  // Adds a piece to the running norm, with the same bits as a norm computed range by range.
  void add_to_norm(std::size_t offset, std::span<const std::byte> piece) {
    if (offset != normed_ || offset % kPieceBytes != 0 || piece.size() % sizeof(float) != 0) return;
    std::array<float, 1024> aligned;
    for (normed_ += piece.size(); !piece.empty();) {
      const std::size_t bytes = std::min(piece.size(), sizeof aligned);
      std::memcpy(aligned.data(), piece.data(), bytes);
      norm_.add(std::span(aligned).first(bytes / sizeof(float)));
      piece = piece.subspan(bytes);
    }
  }

  void apply_cipher(std::size_t offset, std::span<std::byte> bytes) const {
    constexpr std::size_t kBlock = 64;
    const auto from_block = [&](std::size_t block, std::span<std::byte> text) {
      constexpr std::array<unsigned char, crypto_stream_chacha20_NONCEBYTES> kNonce{};
      auto* const data = reinterpret_cast<unsigned char*>(text.data());
      crypto_stream_chacha20_xor_ic(data, data, text.size(), kNonce.data(), block, key_.data());
    };
    std::array<std::byte, kBlock> stream{};
    from_block(offset / kBlock, stream);
    const std::size_t head = std::min(bytes.size(), kBlock - offset % kBlock);
    for (std::size_t i = 0; i < head; ++i) bytes[i] ^= stream[offset % kBlock + i];
    from_block(offset / kBlock + 1, bytes.subspan(head));
  }

  std::shared_ptr<UpdateStore> store_;
  std::size_t index_, size_;
  std::uint64_t sum_;
  std::array<unsigned char, crypto_stream_chacha20_KEYBYTES> key_{};
  std::string failure_;
  RunningNorm norm_;
  std::size_t normed_ = 0;  // the bytes that norm_ covers
};

class UpdateStore::SlotPlace final : public PayloadPlace {
 public:
  explicit SlotPlace(std::shared_ptr<Slot> slot) : slot_(std::move(slot)) {}
  void write(std::size_t offset, std::span<const std::byte> piece) override { slot_->write(offset, piece); }
  SharedBytes take() override { return bytes_backed_by(std::move(slot_), false); }

 private:
  std::shared_ptr<Slot> slot_;
};

UpdateStore::UpdateStore(Settings settings) : settings_(settings) {
  if (sodium_init() < 0) throw RunError("libsodium: no randomness from the operating system");
  const char* const folder = std::getenv("TMPDIR");
  folder_ = folder != nullptr ? folder : "/var/tmp";  // /tmp is often in memory
}

void UpdateStore::use_folder(std::filesystem::path folder) {
  const std::lock_guard lock(mutex_);
  folder_ = std::move(folder);
}

void UpdateStore::shrink() {
  const std::lock_guard lock(mutex_);
  while (!is_taken_.empty() && !is_taken_.back()) is_taken_.pop_back();
  if (file_)
    std::ignore = ::ftruncate(file_->descriptor(), static_cast<off_t>(is_taken_.size() * slot_bytes()));
}

std::uint64_t UpdateStore::slot_bytes() const { return (settings_.max_payload_bytes / kChunk + 1) * kChunk; }

bool UpdateStore::is_storable(const FrameHeader& header) const {
  return is_long_update(header) && header.payload_bytes <= settings_.max_payload_bytes;
}

std::unique_ptr<PayloadPlace> UpdateStore::place(const FrameHeader& header) {
  if (!is_storable(header)) return nullptr;
  auto token = reserve_memory(header.payload_bytes);
  return token ? place_in_buffer(spare_, header.payload_bytes, std::move(token)) : place_in_file(header);
}

Frame UpdateStore::keep(Frame frame) {
  if (!is_storable(frame.header)) return frame;
  if (auto token = reserve_memory(frame.payload.size(), frame.payload.owner)) {
    frame.payload.owner = std::move(token);
  } else if (const auto slot = place_in_file(frame.header)) {
    std::size_t offset = 0;
    for_each_piece(frame.payload, [&](std::span<const std::byte> piece) {
      slot->write(std::exchange(offset, offset + piece.size()), piece);
    });
    const bool finite = frame.payload.finite;
    frame.payload = slot->take();
    frame.payload.finite = finite;
  }
  return frame;
}

Spill UpdateStore::spill() {
  return [self = shared_from_this()](SharedBytes bytes) {
    return self->keep(make_frame({.type = FrameType::update}, std::move(bytes))).payload;
  };
}

// Returns a handle that keeps `bytes` reserved and `owner` alive; null if there is no room.
std::shared_ptr<const void> UpdateStore::reserve_memory(std::uint64_t bytes,
                                                        std::shared_ptr<const void> owner) {
  {
    const std::lock_guard lock(mutex_);
    if (in_memory_ + bytes > settings_.memory_bytes) return nullptr;
    in_memory_ += bytes;
  }
  return {&settings_, [self = shared_from_this(), bytes, kept = std::move(owner)](const void*) {
            const std::lock_guard lock(self->mutex_);
            self->in_memory_ -= bytes;
          }};
}

std::unique_ptr<PayloadPlace> UpdateStore::place_in_file(const FrameHeader& header) {
  std::unique_lock lock(mutex_);
  try {
    if (!std::exchange(has_tried_file_, true))
      file_.emplace(folder_ / ("waiting-updates-" + std::to_string(randombytes_random())));
  } catch (const RunError& error) {
    log_warning(std::string(error.what()) + "; updates wait in memory instead");
  }
  if (!file_) return nullptr;
  const auto index =
      static_cast<std::size_t>(std::find(is_taken_.begin(), is_taken_.end(), false) - is_taken_.begin());
  is_taken_.resize(std::max(is_taken_.size(), index + 1));
  is_taken_[index] = true;
  lock.unlock();
  return std::make_unique<SlotPlace>(std::make_shared<Slot>(shared_from_this(), index, header));
}

}  // namespace gossamer
