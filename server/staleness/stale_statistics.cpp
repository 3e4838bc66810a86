#include "server/staleness/stale_statistics.h"

#include <algorithm>

#include "core/cohort/cohort_size.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"

namespace gossamer {

StaleStatistics::StaleStatistics(const Options& options, const ParameterLayout& layout) {
  const std::string& mode = options.text("sync.mode");
  // ssp with staleness 0 is lockstep too: all updates of a round start from the same model.
  const bool is_lockstep = in_lockstep(options) || (mode == "ssp" && options.integer("sync.staleness") == 0);
  if (is_lockstep || options.text("sync.correction") == "mixing") return;
  for (const TensorSpec& tensor : layout.tensors()) {
    if (tensor.role != TensorRole::buffer) continue;
    if (size_ == 0) offset_ = tensor.offset;
    size_ += tensor.size;
  }
  if (kind_of_sync(mode) != SyncKind::single_updates)
    return;  // other modes divide by their workers or their buffer
  const float share = 1 / static_cast<float>(cohort_size(options));
  if (pulls_on_request(options)) {
    of_drift_ = share;  // an elastic update has its own factor, which is at most this share
  } else {
    // The statistics move at the same rate as the parameters.
    const bool is_plain = options.text("server.optimizer") == "sgd";
    of_update_ = of_drift_ = is_plain ? std::min(1.0F, static_cast<float>(options.real("server.lr"))) : share;
  }
}

FloatBuffer StaleStatistics::move_of(std::span<const float> update, std::span<const float> current,
                                     std::span<const float> base) const {
  FloatBuffer move(size_);
  for (std::size_t i = 0, at = offset_; i < size_; ++i, ++at)
    move[i] = of_update_ * update[at] + of_drift_ * (base[at] - current[at]);
  return move;
}

}  // namespace gossamer
