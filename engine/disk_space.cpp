#include "engine/disk_space.h"

#include <algorithm>
#include <cmath>
#include <filesystem>

#include "comms/topologies/topology.h"
#include "compression/structured_updates.h"
#include "core/cohort_size.h"
#include "core/logging.h"
#include "core/tensors/narrow_form.h"
#include "core/text.h"
#include "server/journal.h"

namespace gossamer {
namespace {

double bytes_per_round(const Options& options, const ParameterLayout& layout) {
  if (const auto tree = topologies().make(options)->tree_plan(options.integer("data.clients")))
    return static_cast<double>(tree->root().children) * static_cast<double>(layout.size() * sizeof(float));
  const std::size_t update = has_narrow_updates(options, layout.tensors())
                                 ? NarrowForm(layout.tensors()).bytes()
                                 : make_update_compressor(options, layout)->payload_bytes().value_or(0);
  const std::string& mode = options.text("sync.mode");
  const std::int64_t updates = mode == "bsp"        ? cohort_size(options)
                               : mode == "buffered" ? options.integer("sync.buffer")
                                                    : 1;
  return static_cast<double>(updates) * static_cast<double>(update) /
         static_cast<double>(options.integer("server.shards"));
}

std::string in_gigabytes(double bytes) { return shortest(std::round(bytes / 1e8) / 10) + " GB"; }

}  // namespace

std::optional<std::string> why_disk_is_too_small(const Options& options, const ParameterLayout& layout,
                                                 std::uint64_t free_bytes) {
  constexpr double kCheckpoints = 3;  // the last two, and a new one
  if (!keeps_journal(options)) return std::nullopt;
  const std::int64_t rounds =
      std::min(options.integer("server.checkpoint_every"), options.integer("run.rounds"));
  const double needed = static_cast<double>(rounds + 1) * bytes_per_round(options, layout) +
                        kCheckpoints * static_cast<double>(layout.size() * sizeof(float));
  if (needed <= static_cast<double>(free_bytes)) return std::nullopt;
  return "the journal, waiting updates and checkpoints need about " + in_gigabytes(needed) +
         ", and the disk of run.out has " + in_gigabytes(static_cast<double>(free_bytes)) + " free; " +
         (rounds > 1 ? "lower server.checkpoint_every" : "free some space") +
         ", or set server.journal = false";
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
