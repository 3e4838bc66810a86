#pragma once

#include <concepts>
#include <cstddef>
#include <memory>
#include <span>
#include <stdexcept>
#include <utility>

#include "core/buffers.h"

namespace gossamer {

class Gpu;
struct Formula;

// A view of floats on the host or on a GPU. Whatever converts to a span converts to it.
template <class Float>
class FloatsOf {
 public:
  FloatsOf() = default;
  FloatsOf(Float* data, std::size_t size, Gpu* gpu) noexcept : values_(data, size), gpu_(gpu) {}
  template <std::convertible_to<std::span<Float>> Host>
  FloatsOf(Host&& host) : values_(std::forward<Host>(host)) {}  // NOLINT(*-forwarding-reference-overload)
  template <class Other>
  requires std::same_as<const Other, Float> FloatsOf(FloatsOf<Other> other)
  noexcept : FloatsOf(other.data(), other.size(), other.gpu()) {}

  // Only the GPU can read the address of its floats.
  Float* data() const noexcept { return values_.data(); }
  std::size_t size() const noexcept { return values_.size(); }
  bool empty() const noexcept { return values_.empty(); }
  // Null on the host.
  Gpu* gpu() const noexcept { return gpu_; }

  FloatsOf subspan(std::size_t offset, std::size_t count) const { return {data() + offset, count, gpu_}; }
  FloatsOf first(std::size_t count) const { return subspan(0, count); }
  // Throws std::logic_error for floats on a GPU.
  std::span<Float> host() const {
    if (gpu_ != nullptr) throw std::logic_error("the host cannot read floats on a GPU");
    return values_;
  }

 private:
  std::span<Float> values_;
  Gpu* gpu_ = nullptr;
};

using Floats = FloatsOf<float>;
using ConstFloats = FloatsOf<const float>;

// A GPU as a place for floats; gpu/libtorch/ has the implementation. It works in the order of the calls, and
// only a copy to the host waits for it. Thread-safe.
class Gpu {
 public:
  virtual ~Gpu() = default;
  // Returns floats that are not initialised.
  virtual std::shared_ptr<float> allocate(std::size_t count) = 0;
  // At least one of the two lies on this GPU. Memory of the host is free again on return.
  virtual void copy(ConstFloats from, Floats to) = 0;
  // See formulas/formula.h.
  virtual void apply(const Formula& formula, std::span<float* const> operands, std::size_t count) = 0;
};

// How many floats to allocate, and where.
struct FloatRoom {
  FloatRoom(std::size_t count, Gpu* place = nullptr) noexcept : size(count), gpu(place) {}

  std::size_t size;
  Gpu* gpu;  // null: the host
};

// Floats on the host or on a GPU, at first not initialised. Copies share them.
class FloatVector {
 public:
  FloatVector() = default;
  explicit FloatVector(FloatRoom room);

  Floats floats() const noexcept { return {memory_.get(), room_.size, room_.gpu}; }
  std::size_t size() const noexcept { return room_.size; }
  bool empty() const noexcept { return room_.size == 0; }

 private:
  FloatRoom room_{0};
  std::shared_ptr<float> memory_;
};

// Copies between any two places; nothing if they are the same floats. Requires equal sizes.
void copy_floats(ConstFloats from, Floats to);

}  // namespace gossamer
