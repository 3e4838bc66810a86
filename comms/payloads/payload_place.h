#pragma once

#include <functional>
#include <memory>

#include "comms/frame.h"
#include "comms/payloads/spare_buffer.h"

namespace gossamer {

// The destination of one large payload, in memory or on disk. A transport fills it as the pieces arrive.
class PayloadPlace {
 public:
  virtual ~PayloadPlace() = default;
  virtual void write(std::size_t offset, std::span<const std::byte> piece) = 0;
  // Returns the payload. Call it once, after all bytes are written.
  virtual SharedBytes take() = 0;
};

// Chooses the destination when a large payload begins to arrive. It runs on the transport's thread. If it
// returns null, the transport uses its own memory.
using ChoosePlace = std::function<std::unique_ptr<PayloadPlace>(const FrameHeader&)>;

// Returns a destination that reuses the memory of `spare`. Its payload keeps `token` alive.
std::unique_ptr<PayloadPlace> place_in_buffer(std::shared_ptr<SpareBuffer> spare, std::size_t bytes,
                                              std::shared_ptr<const void> token = {});
// Returns a destination in reusable_floats(), so that a client can overwrite the model with its update.
std::unique_ptr<PayloadPlace> place_in_floats(std::size_t bytes);

}  // namespace gossamer
