#include "gpu/libtorch/padded_layout.h"

#include <algorithm>
#include <utility>

#include "gpu/libtorch/torch_gpu.h"

namespace gossamer {

PaddedLayout::PaddedLayout(std::span<const TensorSpec> tensors) : tensors_(tensors.begin(), tensors.end()) {
  constexpr std::size_t kAlignment = 256 / sizeof(float);
  std::size_t end = 0;
  for (TensorSpec& tensor : tensors_) {
    ends_.push_back(tensor.offset + tensor.size);
    tensor.offset = tensor.size == 0 ? end : (end + kAlignment - 1) / kAlignment * kAlignment;
    end = tensor.offset + tensor.size;
  }
}

std::size_t PaddedLayout::padded_offset(std::size_t offset) const {
  const auto i = static_cast<std::size_t>(std::ranges::upper_bound(ends_, offset) - ends_.begin());
  return tensors_.at(i).offset + tensors_[i].size - (ends_[i] - offset);
}

PaddedLayout::Range PaddedLayout::range(std::size_t offset, std::size_t count) const {
  if (count == 0) return {};
  const std::size_t begin = padded_offset(offset);
  return {begin, padded_offset(offset + count - 1) + 1 - begin};
}

template <class Use>
void PaddedLayout::for_tensors(std::size_t offset, std::size_t count, const Use& use) const {
  const std::size_t first = range(offset, count).offset;
  for (std::size_t at = offset; at < offset + count;) {
    const std::size_t end = std::min(*std::ranges::upper_bound(ends_, at), offset + count);
    use(at - offset, padded_offset(at) - first, end - at);
    at = end;
  }
}

at::Tensor PaddedLayout::pad(std::span<const float> values, std::size_t offset) const {
  at::Tensor padded = pinned_floats(range(offset, values.size()).size);
  float* const begin = padded.data_ptr<float>();
  float* end = begin;
  for_tensors(offset, values.size(), [&](std::size_t from, std::size_t to, std::size_t size) {
    std::fill(end, begin + to, 0.0F);
    end = std::ranges::copy(values.subspan(from, size), begin + to).out;
  });
  return padded;
}

void PaddedLayout::unpad(const at::Tensor& padded, std::span<float> values, std::size_t offset) const {
  const float* const begin = padded.data_ptr<float>();
  for_tensors(offset, values.size(), [&](std::size_t to, std::size_t from, std::size_t size) {
    std::copy_n(begin + from, size, values.data() + to);
  });
}

at::Tensor PaddedLayout::view(const at::Tensor& flat, std::size_t i) const {
  const TensorSpec& tensor = tensors_[i];
  return flat.narrow(0, static_cast<std::int64_t>(tensor.offset), static_cast<std::int64_t>(tensor.size))
      .view(tensor.shape);
}

}  // namespace gossamer
