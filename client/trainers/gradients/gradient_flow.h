#pragma once

#include <algorithm>
#include <cstddef>
#include <functional>
#include <span>

#include "core/layout.h"

namespace gossamer {

// Where the gradient of a tensor is cut, every so many floats from its beginning: between rows, if these are
// not longer than `longest`. A rule for everybody, since peers meet part by part, however each comes to its
// gradient.
inline std::size_t part_step(const TensorSpec& tensor, std::size_t longest) {
  const std::size_t row = tensor.shape.empty() ? 1 : tensor.size / static_cast<std::size_t>(tensor.shape[0]);
  return row <= longest ? longest / row * row : longest;
}

// All parts, the last one first: take(begin, count), with `begin` from the tensor's first float.
template <class Take>
void for_parts(const TensorSpec& tensor, std::size_t longest, const Take& take) {
  const std::size_t step = part_step(tensor, longest);
  for (std::size_t end = tensor.size; end > 0;) {
    const std::size_t size = end % step == 0 ? step : end % step;
    end -= size;
    take(end, size);
  }
}

// Goes along with the computation of a gradient and takes it away in parts, as they are ready. Offsets and
// counts are in floats of the flat parameter vector, whose order is that of the layers.
class GradientFlow {
 public:
  virtual ~GradientFlow() = default;
  // The forward pass is about to read these parameters.
  virtual void before_use(std::size_t offset, std::size_t count) = 0;
  virtual std::size_t longest_part() const noexcept = 0;
  // Where to write the gradient of the parameters [offset, offset + count); it holds anything. Parts come
  // from the end of the vector to its beginning, without gaps. Requires 0 < count <= longest_part().
  virtual std::span<float> part(std::size_t offset, std::size_t count) = 0;
  // Where to write what a dense layer's weight gradient, delta^T input, is made of, instead of the weight's
  // parts and in their place in the order: a row an example, with as many floats of delta as the weight has
  // rows, then as many of input as it has columns. Room for a batch of examples, zeroed. Empty where the
  // gradient itself is wanted. The weight's description outlives the step.
  virtual std::span<float> factors(const TensorSpec& weight) {
    static_cast<void>(weight);
    return {};
  }
  // Whether factors() would return room for this weight.
  virtual bool wants_factors(const TensorSpec& /*weight*/) const { return false; }
  // The last part(), or the last factors(), have been written, and this pass does not read their parameters
  // any more: they may change.
  virtual void leave() = 0;
  // In place of leave(), for a part of zeros that stand for no gradient at all.
  virtual void leave_without_gradient() { leave(); }
  // Lets the parts that have left travel on, while the next is waited for.
  virtual void poll() {}
  // Whether overlap() is worth its cost.
  virtual bool overlaps() const noexcept { return false; }
  // Requires overlaps(). Runs a backward pass that gives parts early, and may read any parameter until its
  // end. The parts travel between its calls too.
  virtual void overlap(const std::function<void()>& pass) { pass(); }

  std::size_t step_of(const TensorSpec& tensor) const { return part_step(tensor, longest_part()); }
  // All parts of a tensor: `write(begin, values)` fills values, which lie `begin` behind its first float.
  template <class Write>
  void cut(const TensorSpec& tensor, const Write& write) {
    for_parts(tensor, longest_part(), [&](std::size_t begin, std::size_t count) {
      write(begin, part(tensor.offset + begin, count));
      leave();
    });
  }
  // All parts of a tensor on which this peer's loss does not depend.
  void skip(const TensorSpec& tensor) {
    for_parts(tensor, longest_part(), [&](std::size_t begin, std::size_t count) {
      std::ranges::fill(part(tensor.offset + begin, count), 0.0F);
      leave_without_gradient();
    });
  }
  void copy_in(const TensorSpec& tensor, std::span<const float> gradient) {
    cut(tensor, [&](std::size_t begin, std::span<float> values) {
      std::ranges::copy(gradient.subspan(begin, values.size()), values.begin());
    });
  }
};

}  // namespace gossamer
