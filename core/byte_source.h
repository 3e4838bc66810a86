#pragma once

#include <functional>
#include <vector>

#include "core/buffers.h"

// Functions that read a SharedBytes, whether in memory or in a ByteSource. All pass on the source's errors.
namespace gossamer {

// The length of a piece that fits the CPU's L2 cache.
inline constexpr std::size_t kPieceBytes = std::size_t{1} << 17U;

SharedBytes bytes_backed_by(std::shared_ptr<const ByteSource> source, bool finite);

void read_bytes(const SharedBytes& all, std::size_t offset, std::span<std::byte> into);
// Returns a range of the bytes: a view if they are in memory, otherwise a copy in `room`.
std::span<const std::byte> view_bytes(const SharedBytes& all, std::size_t offset, std::size_t size,
                                      ByteBuffer& room);
void for_each_piece(const SharedBytes& all, const std::function<void(std::span<const std::byte>)>& use);
SharedBytes in_memory(const SharedBytes& all);
// Joins the parts without copying them.
SharedBytes concatenated(std::vector<SharedBytes> parts);

}  // namespace gossamer
