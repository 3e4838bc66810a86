#include "engine/fleet/disk_space.h"

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "comms/topologies/topology.h"
#include "comms/topologies/tree.h"
#include "compression/structured_updates.h"
#include "core/cohort/cohort_size.h"
#include "core/logging.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "core/tensors/narrow_form.h"
#include "core/text/text.h"
#include "server/aggregators/aggregator.h"
#include "server/journal/journal.h"

namespace gossamer {
namespace {

// Returns the number of updates that this process stores per round. A shard gets only its part of each.
double updates_per_round(const Options& options) {
  const auto tree = topologies().make(options)->tree_plan(options.integer("data.clients"));
  const std::string& mode = options.text("sync.mode");
  std::int64_t updates = tree ? tree->root().children : cohort_size(options);
  if (kind_of_sync(mode) == SyncKind::single_updates) updates = 1;
  if (mode == "buffered") updates = options.integer("sync.buffer");
  return static_cast<double>(updates) / static_cast<double>(options.integer("server.shards"));
}

double bytes_per_update(const Options& options, const ParameterLayout& layout) {
  return static_cast<double>(has_narrow_updates(options, layout.tensors())
                                 ? NarrowForm(layout.tensors()).bytes()
                                 : make_update_compressor(options, layout)->payload_bytes().value_or(0));
}

std::string in_gigabytes(double bytes) { return shortest(std::round(bytes / 1e8) / 10) + " GB"; }

}  // namespace

std::optional<std::string> why_disk_is_too_small(const Options& options, const ParameterLayout& layout,
                                                 std::uint64_t free_bytes) {
  const auto model = static_cast<double>(layout.size() * sizeof(float));
  const double updates = updates_per_round(options), sent = bytes_per_update(options, layout);
  const bool are_decoded =
      has_update_compressor(options) && aggregators().make(options)->traits().whole_rounds;
  const std::int64_t rounds =
      std::min(options.integer("server.checkpoint_every"), options.integer("run.rounds"));
  // Count three models (the last two checkpoints and a new one), or only the final model.
  const double fixed = updates * (are_decoded ? model : sent) + (rounds > 0 ? 3 : 1) * model;
  const double needed = fixed + (keeps_journal(options) ? static_cast<double>(rounds) * updates * sent : 0);
  const auto room = static_cast<double>(free_bytes);
  if (needed <= room) return std::nullopt;
  std::string remedy = "free some space, or use a smaller cohort";
  if (fixed <= room) {
    const auto fitting = static_cast<std::int64_t>((room - fixed) / (updates * sent));
    remedy = fitting > 0 ? "set server.checkpoint_every = " + std::to_string(fitting)
                         : "set server.journal = false";
  }
  return "updates and checkpoints may need " + in_gigabytes(needed) + ", and the disk of run.out has " +
         in_gigabytes(room) + " free; " + remedy;
}

void warn_of_little_disk(const Options& options, const ParameterLayout& layout, const RunFolder& folder) {
  std::error_code error;
  std::uint64_t free_bytes = std::filesystem::space(folder.path(), error).available;
  if (error) return;
  const auto add = [&](const std::filesystem::path& file) {
    if (const std::uintmax_t size = std::filesystem::file_size(file, error); !error) free_bytes += size;
  };
  add(folder.journal());
  for (const auto& file : std::filesystem::directory_iterator(folder.checkpoint_dir(), error)) add(file);
  if (const auto warning = why_disk_is_too_small(options, layout, free_bytes)) log_warning(*warning);
}

}  // namespace gossamer
