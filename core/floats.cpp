#include "core/floats.h"

#include <algorithm>

namespace gossamer {

FloatVector::FloatVector(FloatRoom room) : room_(room) {
  if (room.gpu != nullptr) {
    memory_ = room.gpu->allocate(room.size);
    return;
  }
  const auto buffer = std::make_shared<FloatBuffer>(room.size);
  memory_ = std::shared_ptr<float>(buffer, buffer->data());
}

void copy_floats(ConstFloats from, Floats to) {
  if (from.size() != to.size()) throw std::logic_error("a copy between floats of different sizes");
  if (from.empty() || from.data() == to.data()) return;
  if (Gpu* const gpu = to.gpu() != nullptr ? to.gpu() : from.gpu()) return gpu->copy(from, to);
  std::ranges::copy(from.host(), to.data());
}

}  // namespace gossamer
