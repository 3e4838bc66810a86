#pragma once

#include <functional>
#include <vector>

#include "core/buffers.h"

// Reads a SharedBytes whether it has its bytes in memory or a ByteSource. All throw as the source does.
namespace gossamer {

// A piece of this length stays in the processor's second cache.
inline constexpr std::size_t kPieceBytes = std::size_t{1} << 17U;

SharedBytes bytes_from(std::shared_ptr<const ByteSource> source, bool finite);

void read_bytes(const SharedBytes& all, std::size_t offset, std::span<std::byte> into);
// A part of the bytes: where it lies, or else in `room`.
std::span<const std::byte> view_bytes(const SharedBytes& all, std::size_t offset, std::size_t size,
                                      ByteBuffer& room);
void for_each_piece(const SharedBytes& all, const std::function<void(std::span<const std::byte>)>& use);
SharedBytes in_memory(const SharedBytes& all);
// The parts one after another, without a copy.
SharedBytes concatenated(std::vector<SharedBytes> parts);

}  // namespace gossamer
