#pragma once

#include <ATen/core/Tensor.h>
#include <c10/core/Event.h>
#include <c10/core/Stream.h>

#include <span>

namespace gossamer {

// Returns a stream whose copies run beside the GPU's other work.
c10::Stream second_stream(at::Device device);

// A copy of floats from a GPU to pinned memory. It begins once the work that was queued so far has ended, and
// does not hold up later work.
class Download {
 public:
  Download(at::Tensor floats, c10::Stream stream);

  bool has_ended() const { return ended_.query(); }
  // Requires has_ended().
  std::span<const float> floats() const {
    return {on_host_.data_ptr<float>(), static_cast<std::size_t>(on_host_.numel())};
  }

 private:
  at::Tensor on_gpu_, on_host_;
  c10::Event ended_{at::kCUDA};
};

}  // namespace gossamer
