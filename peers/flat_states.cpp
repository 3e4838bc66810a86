#include "peers/flat_states.h"

#include <algorithm>

#include "compression/model_codec.h"
#include "compression/state_migration.h"
#include "core/settings/gradient_exchange.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "peers/elastic/membership.h"
#include "peers/means/gradient_buckets.h"
#include "peers/means/payload_mean.h"
#include "peers/peer_state.h"

namespace gossamer {
namespace {

using FlatPart = std::span<const float>;

FlatPart take_last(FlatPart& all, std::size_t floats) {
  const FlatPart taken = all.last(std::min(floats, all.size()));
  all = all.first(all.size() - taken.size());
  return taken;
}

// The residuals of gradients were padded, and with compression.all_reduce = auto a first float told their
// form.
void name_gradient_residuals(FlatPart stored, const Options& options, const ParameterLayout& layout,
                             TrainingState& state) {
  constexpr float kShortPartsMark = -0x1.5a5a5ap127F, kBucketsMark = -0x1.6b6b6cp127F;
  const std::size_t floats =
      up_compressors().make(gradient_compressor_options(options), layout)->state_floats();
  if (stored.front() == kShortPartsMark) {
    state[Kept::short_part_residuals].assign_range(stored.subspan(1));
  } else if (stored.front() != kBucketsMark && options.text("compression.all_reduce") == "auto") {
    state[Kept::part_residuals].assign_range(stored);
  } else {
    stored = stored.subspan(stored.front() == kBucketsMark ? 1 : 0);
    state[Kept::residual].assign_range(stored.first(std::min(floats, stored.size())));
  }
}

// Short chunks once had no residual. A later residual has one float more, unless the updates were gathered.
void name_update_residual(FlatPart stored, const Options& options, const ParameterLayout& layout, int peers,
                          TrainingState& state) {
  const auto topology = topologies().make(options);
  const MeanForm form = form_of_compressed_mean(options, layout, *topology, peers);
  StateMigration migration;
  if (form == MeanForm::gather || form == MeanForm::reduce_scatter || form == MeanForm::stripes) {
    for (const ParameterLayout& chunk : chunk_layouts(options, layout, *topology, peers, form))
      migration.add(options, chunk, *up_compressors().make(options, chunk));
  }
  if (!migration.is_needed()) {
    state[Kept::residual].assign_range(stored);
  } else if (stored.size() == migration.new_floats()) {
    state[Kept::gathered_residual].assign_range(stored);
  } else if (stored.size() == migration.old_floats()) {
    state[Kept::residual] = migration.convert(stored);
  } else {
    state[Kept::residual].assign_range(stored.first(stored.size() - 1));
  }
}

}  // namespace

TrainingState name_flat_state(const FloatBuffer& flat, const Options& options, const ParameterLayout& layout,
                              std::int64_t peers) {
  FlatPart model = flat, rest = take_last(model, flat.size() - std::min(flat.size(), layout.size()));
  TrainingState state;
  state[Kept::model].assign_range(model);
  if (const std::size_t floats = optimizer_floats(options, layout); floats > 0 && rest.size() >= floats) {
    state[Kept::steps].assign_range(take_last(rest, 1));
    state[Kept::moments].assign_range(take_last(rest, floats - 1));
  }
  if (rest.empty()) return state;
  if (has_line_search(options)) {
    state[Kept::line_search].assign_range(rest);
  } else if (is_gossip_run(options) && sends_differences(options)) {
    if (options.text("topology.gossip.trains_from") == "shared")
      state[Kept::residual].assign_range(take_last(rest, layout.size()));
    state[Kept::public_copy].assign_range(rest);
  } else if (is_gossip_run(options)) {
    state[Kept::residual].assign_range(rest);
  } else if (compresses_gradients(options)) {
    name_gradient_residuals(rest, options, layout, state);
  } else {
    if (membership::min_peers(options) > 0) peers = options.integer("data.clients");
    name_update_residual(rest, options, layout, static_cast<int>(peers), state);
  }
  return state;
}

}  // namespace gossamer
