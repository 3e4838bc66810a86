#include "gpu/libtorch/download.h"

#include <c10/core/StreamGuard.h>
#include <c10/core/impl/VirtualGuardImpl.h>

#include <utility>

#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {

c10::Stream second_stream(at::Device device) {
  return c10::impl::VirtualGuardImpl(device.type()).getStreamFromGlobalPool(device);
}

Download::Download(at::Tensor floats, c10::Stream stream)
    : on_gpu_(std::move(floats)), on_host_(pinned_floats(static_cast<std::size_t>(on_gpu_.numel()))) {
  c10::Event written(at::kCUDA);
  written.record(c10::impl::VirtualGuardImpl(at::kCUDA).getStream(on_gpu_.device()));
  written.block(stream);
  const c10::StreamGuard guard(stream);
  on_host_.copy_(on_gpu_, /*non_blocking=*/true);
  ended_.record(stream);
}

}  // namespace gossamer
