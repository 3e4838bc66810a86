#pragma once

#include <ATen/core/Generator.h>
#include <ATen/core/Tensor.h>

#include <cstdint>
#include <mutex>
#include <optional>

#include "core/rng.h"

namespace gossamer {

// A scope in which the random numbers of a module that runs on this thread follow from `seed`. Dropout has
// its own stream. All other operators draw from libtorch's single CPU generator, which all replicas share:
// `with_generator` locks and seeds it, and restores it at the end.
class ScriptDraws {
 public:
  ScriptDraws(std::uint64_t seed, bool with_generator);
  ~ScriptDraws();
  ScriptDraws(const ScriptDraws&) = delete;
  ScriptDraws& operator=(const ScriptDraws&) = delete;

  // Returns whether the module has drawn random numbers. The check draws too, so call it only once.
  bool were_used() const;
  std::int64_t keys_issued() const noexcept { return keys_issued_; }

  // Returns the key of the next DropoutMask; null on a thread without ScriptDraws.
  static std::optional<std::uint64_t> next_key();

 private:
  std::uint64_t seed_;
  Rng keys_;
  std::int64_t keys_issued_ = 0;
  ScriptDraws* outer_ = nullptr;
  std::unique_lock<std::mutex> turn_;
  at::Tensor generator_before_;
};

// Computes at::dropout() from the thread's ScriptDraws, or from libtorch's generator if it has none. The mask
// does not depend on the memory layout of x.
at::Tensor script_dropout(const at::Tensor& x, double p, bool train);
// Computes at::feature_dropout(), which drops whole channels, with the random numbers of script_dropout().
at::Tensor script_feature_dropout(const at::Tensor& x, double p, bool train);

}  // namespace gossamer
