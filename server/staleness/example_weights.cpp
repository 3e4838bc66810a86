#include "server/staleness/example_weights.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/cohort/cohort_size.h"
#include "core/settings/run_kind.h"

namespace gossamer {
namespace {

constexpr const char* kAppliedSection = "examples applied";

double rate_of_update(const Options& options) {
  // An elastic update has its own factor, which is at most this.
  if (pulls_on_request(options)) return 1 / static_cast<double>(cohort_size(options));
  const bool mixes = options.text("sync.correction") == "mixing";
  return options.real("server.lr") * (mixes ? options.real("sync.correction.mixing.alpha") : 1);
}

}  // namespace

ExampleWeights::ExampleWeights(const Options& options)
    : cohort_(cohort_size(options)),
      update_examples_(examples_of_full_update(options)),
      rate_(rate_of_update(options)) {}

void ExampleWeights::count_work(ClientId client, int change) {
  const std::int64_t size = sizes_.of(client);
  at_work_ += change;
  unknown_at_work_ += size == 0 ? change : 0;
  examples_at_work_ += change * size;
}

ExampleWeights::Weighed ExampleWeights::weigh(ClientId client, double examples, double since,
                                              double denominator) {
  end_work(client);
  const auto size = static_cast<double>(sizes_.note(client, examples));
  begin_work(client);
  // Large clients work longer, so several of them overlap, and together they must not make more than one
  // step. A client that has not answered yet counts as large as this one.
  const double at_work =
      static_cast<double>(examples_at_work_) + static_cast<double>(unknown_at_work_) * size;
  const double mean = std::max(sizes_.mean(), at_work / static_cast<double>(std::max(cohort_, at_work_)));
  // Whatever a client claims, its weight never makes the model move further than its update.
  const double most = std::max(1.0, denominator / rate_);
  return {std::min(size / mean, most), std::llround((applied_ - since) / mean)};
}

void ExampleWeights::add(ClientId client, double weight) {
  ++pending_;
  pending_examples_ += sizes_.of(client);
  pending_weight_ += weight;
}

double ExampleWeights::commit() {
  if (pending_ == 0) return 1;
  const auto updates = static_cast<double>(std::exchange(pending_, 0));
  applied_ += static_cast<double>(std::exchange(pending_examples_, 0)) / updates;
  return std::exchange(pending_weight_, 0) / updates;
}

Round ExampleWeights::rounds_of(double applied, Round versions) const {
  if (update_examples_ == 0) return versions;
  return static_cast<Round>(
      std::min(static_cast<double>(versions), applied / static_cast<double>(update_examples_)));
}

void ExampleWeights::save(CheckpointWriter& writer) const {
  sizes_.save(writer);
  writer.add_pod(kAppliedSection, applied_);
}

void ExampleWeights::restore(const CheckpointReader& reader) {
  sizes_.restore(reader);
  applied_ = reader.pod<double>(kAppliedSection);
}

}  // namespace gossamer
