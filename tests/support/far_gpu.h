#pragma once

#include <algorithm>
#include <memory>
#include <stdexcept>

#include "core/floats.h"

namespace gossamer {

// A Gpu in the host's memory that counts the floats that are read from it.
class FarGpu final : public Gpu {
 public:
  std::shared_ptr<float> allocate(std::size_t count) override {
    const auto buffer = std::make_shared<FloatBuffer>(count);
    return {buffer, buffer->data()};
  }
  void copy(ConstFloats from, Floats to) override {
    std::copy_n(from.data(), from.size(), to.data());
    if (to.gpu() == nullptr) floats_read += to.size();
  }
  void apply(const Formula&, std::span<float* const>, std::size_t) override {
    throw std::logic_error("this GPU only holds floats");
  }

  FloatVector holding(const FloatBuffer& values) {
    FloatVector vector({values.size(), this});
    copy_floats(values, vector.floats());
    return vector;
  }

  std::size_t floats_read = 0;
};

}  // namespace gossamer
