#include "datasets/on_demand/passes.h"

#include "core/checksum.h"
#include "core/logging.h"
#include "core/progress.h"
#include "core/system/launcher.h"

namespace gossamer {

void PassProgress::report_done(std::int64_t done) {
  const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count();
  if (seconds < next_s_) return;
  next_s_ = seconds + std::min(seconds, 60.0);
  const double share = static_cast<double>(done) / static_cast<double>(total_);
  if (find_launch().value_or(Launch{}).rank == 0)
    log_info("a pass over the data: " + std::to_string(100 * done / total_) + "%, about " +
             readable_seconds(seconds / share - seconds) + " left");
}

void for_each_label(const ExampleSet& examples, const std::function<void(std::int64_t)>& see) {
  if (!examples.is_on_demand() || examples.shape().has_label_array()) {
    pass_over<float>(examples,
                     [&](auto /*features*/, auto labels) { std::ranges::for_each(labels, std::cref(see)); });
    return;
  }
  for (std::int64_t i = 0; i < examples.size(); ++i) {
    const auto [files, index] = examples.origin(i);
    see(files->labels()[static_cast<std::size_t>(index)]);
  }
}

std::string name_of_subset(const ExampleSet& examples) {
  std::vector<std::uint32_t> indices;
  indices.reserve(static_cast<std::size_t>(examples.size()));
  for (std::int64_t i = 0; i < examples.size(); ++i)
    indices.push_back(static_cast<std::uint32_t>(examples.origin(i).index));
  return std::to_string(checksum_of(std::as_bytes(std::span(indices))));
}

}  // namespace gossamer
