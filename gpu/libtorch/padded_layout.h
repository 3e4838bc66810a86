#pragma once

#include <ATen/core/Tensor.h>

#include <cstddef>
#include <span>
#include <vector>

#include "core/layout.h"

namespace gossamer {

// A model's layout on a GPU. Each tensor begins at a multiple of 256 bytes, as cuBLAS and cuDNN need, and the
// gaps hold zeros. Offsets and counts of arguments are the host's.
class PaddedLayout {
 public:
  struct Range {
    std::size_t offset = 0, size = 0;
  };
  explicit PaddedLayout(std::span<const TensorSpec> tensors);

  // The tensors, with their offsets on the GPU.
  std::span<const TensorSpec> tensors() const noexcept { return tensors_; }
  // Returns where these floats lie on the GPU, with the gaps between them.
  Range range(std::size_t offset, std::size_t count) const;

  // Returns the range() of `values`, which begin at `offset`, in pinned memory.
  at::Tensor pad(std::span<const float> values, std::size_t offset = 0) const;
  // Reverses pad().
  void unpad(const at::Tensor& padded, std::span<float> values, std::size_t offset = 0) const;
  // Returns a view of the i-th tensor, in a 1-D tensor of this layout.
  at::Tensor view(const at::Tensor& flat, std::size_t i) const;

 private:
  std::size_t padded_offset(std::size_t offset) const;
  // Calls use(offset among `count`, offset in range(), size) for the part of each tensor.
  template <class Use>
  void for_tensors(std::size_t offset, std::size_t count, const Use& use) const;

  std::vector<TensorSpec> tensors_;
  std::vector<std::size_t> ends_;  // where each tensor ends on the host
};

}  // namespace gossamer
