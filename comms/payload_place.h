#pragma once

#include <functional>
#include <memory>

#include "comms/frame.h"
#include "comms/spare_buffer.h"

namespace gossamer {

// Takes in one long payload, piece by piece.
class PayloadPlace {
 public:
  virtual ~PayloadPlace() = default;
  virtual void write(std::size_t offset, std::span<const std::byte> piece) = 0;
  // Once, when all bytes are written.
  virtual SharedBytes take() = 0;
};

// Called on a transport's own thread when a long payload begins. Null leaves the choice to the transport.
using ChoosePlace = std::function<std::unique_ptr<PayloadPlace>(const FrameHeader&)>;

// The payload keeps `token` alive.
std::unique_ptr<PayloadPlace> place_in_buffer(std::shared_ptr<SpareBuffer> spare, std::size_t bytes,
                                              std::shared_ptr<const void> token = {});
// In reusable_floats(), so that a client can write its update over the model.
std::unique_ptr<PayloadPlace> place_in_floats(std::size_t bytes);

}  // namespace gossamer
