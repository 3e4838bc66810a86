#pragma once

#include <ATen/core/Generator.h>

#include <cstdint>
#include <optional>

namespace gossamer {

// libtorch has one generator per process. While this lasts, the thread's operators draw from one of its own
// on the CPU, so that replicas repeat their numbers without taking turns. Without a seed, they use
// libtorch's.
class ThreadGenerator {
 public:
  explicit ThreadGenerator(std::optional<std::uint64_t> seed);
  ~ThreadGenerator();
  ThreadGenerator(const ThreadGenerator&) = delete;
  ThreadGenerator& operator=(const ThreadGenerator&) = delete;

  // Must come first, while no other thread uses libtorch.
  static void install();

 private:
  at::Generator outer_;
};

}  // namespace gossamer
