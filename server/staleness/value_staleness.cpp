#include "server/staleness/value_staleness.h"

#include <algorithm>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {

void ValueStaleness::watch(const std::shared_ptr<const Parameters>& base) {
  WatchedVersion& watched = watched_[base.get()];
  if (watched.version.expired()) watched = {base, FloatBuffer(base->values.size(), 0.0F)};
}

void ValueStaleness::restore(const Parameters& base, std::span<const float> touches) {
  if (touches.size() != base.values.size())
    throw FileError("checkpoint: its counts of adacomp's staleness do not fit the model");
  std::ranges::copy(touches, watched_.at(&base).touches.begin());
}

Result<std::monostate> ValueStaleness::pass_to(Server& server, const CompressedUpdate& update, double weight,
                                               const Parameters& base) {
  auto decoded = server.decode(update.content);
  if (!decoded) return decoded.fault();
  FloatBuffer values = std::move(decoded).value();
  const FloatBuffer& staleness = touches(base);
  // Batch-norm statistics are not steps, and keep their weight.
  const std::size_t trained = base.layout->parameter_count();
  for (std::size_t i = 0; i < trained; ++i) {
    if (values[i] == 0) continue;
    values[i] /= std::max(1.0F, staleness[i]);
    pending_.push_back(i);
  }
  server.receive_stale(update.info, std::move(values), weight, base);
  return std::monostate{};
}

void ValueStaleness::commit() {
  std::erase_if(watched_, [](const auto& entry) { return entry.second.version.expired(); });
  for (auto& [version, watched] : watched_) {
    for (const std::size_t i : pending_) watched.touches[i] += 1;
  }
  pending_.clear();
}

// Lockstep has no stale updates, and ssp bounds staleness instead of weighing it.
std::unique_ptr<ValueStaleness> make_value_staleness(const Options& options) {
  const bool wanted = compresses_with(options, UpdateMethod::adacomp) &&
                      options.flag("compression.adacomp.staleness") && has_unbounded_staleness(options);
  return wanted ? std::make_unique<ValueStaleness>() : nullptr;
}

}  // namespace gossamer
