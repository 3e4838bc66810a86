#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "compression/method.h"
#include "core/registry.h"

namespace gossamer {

// When a method gets a residual or a velocity: if the configuration asks (on_demand), unless it declines
// (by_default), always (required), or never, since the method keeps one itself (own).
enum class Memory { on_demand, by_default, required, own };

// One method of compression.up and compression.down.
struct CompressorEntry {
  MethodInfo info;
  // Makes the method for pieces of this shape. A method may ignore the shape.
  std::unique_ptr<Method> (*make)(const Options&, std::span<const std::int64_t> shape);
  Memory feedback = Memory::on_demand;  // error feedback (a residual)
  bool fits_models = false;             // can compress whole models: any magnitude, and no state
  Memory momentum = Memory::on_demand;  // momentum correction (a velocity)
  bool spreads = false;                 // the error's norm may exceed the vector's
};

// Adds a compression method. Throws std::logic_error if there is one of that name, or once the program has
// started.
void add_compressor(CompressorEntry entry);

}  // namespace gossamer
