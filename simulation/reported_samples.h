#pragma once

#include <future>
#include <utility>

#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"

namespace gossamer {

// Returns whether the samples of a user's loop decide its virtual time. In a private run they would tell
// something about a client's data.
inline bool clock_follows_loop(const Options& options) {
  return has_own_loop(options) && !is_private_run(options);
}

// Waits for a result and returns look(result). The result stays in its future.
template <class T>
auto peek(std::future<T>& future, const auto& look) {
  T result = future.get();
  const auto seen = look(result);
  future =
      std::async(std::launch::deferred, [kept = std::move(result)]() mutable { return std::move(kept); });
  return seen;
}

}  // namespace gossamer
