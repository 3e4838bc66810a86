#pragma once

#include <ATen/core/Generator.h>

#include <cstdint>
#include <optional>

namespace gossamer {

// Gives this thread's CPU operators their own random generator while it lives, so that replicas are
// reproducible without taking turns at libtorch's global one. Without a seed they use the global one.
class ThreadGenerator {
 public:
  explicit ThreadGenerator(std::optional<std::uint64_t> seed);
  ~ThreadGenerator();
  ThreadGenerator(const ThreadGenerator&) = delete;
  ThreadGenerator& operator=(const ThreadGenerator&) = delete;

  // Registers the hooks for all threads. Call it first, while no other thread uses libtorch.
  static void install();

 private:
  at::Generator outer_;
};

}  // namespace gossamer
