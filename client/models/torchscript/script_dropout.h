#pragma once

#include <ATen/core/Generator.h>
#include <ATen/core/Tensor.h>

#include <cstdint>
#include <mutex>
#include <optional>

#include "core/rng.h"

namespace gossamer {

// While it lasts, the random numbers of a module that runs on this thread follow from the seed. Dropout has a
// stream of its own. All other operators draw from libtorch's only generator for processors, which all
// replicas share: `with_generator` waits for it, seeds it, and puts it back in the end.
class ScriptDraws {
 public:
  ScriptDraws(std::uint64_t seed, bool with_generator);
  ~ScriptDraws();
  ScriptDraws(const ScriptDraws&) = delete;
  ScriptDraws& operator=(const ScriptDraws&) = delete;

  // It draws, too, so only its first answer counts.
  bool were_used() const;
  std::int64_t keys_given() const noexcept { return keys_given_; }

  // Returns the key of the next DropoutMask; null on a thread without ScriptDraws.
  static std::optional<std::uint64_t> next_key();

 private:
  std::uint64_t seed_;
  Rng keys_;
  std::int64_t keys_given_ = 0;
  ScriptDraws* outer_ = nullptr;
  std::unique_lock<std::mutex> turn_;
  at::Tensor generator_before_;
};

// at::dropout() from the thread's ScriptDraws, or from libtorch's generator if it has none. The mask does not
// depend on the memory layout of x.
at::Tensor script_dropout(const at::Tensor& x, double p, bool train);
// The same for at::feature_dropout(), which drops whole channels.
at::Tensor script_feature_dropout(const at::Tensor& x, double p, bool train);

}  // namespace gossamer
