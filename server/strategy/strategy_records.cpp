#include "server/strategy/strategy_records.h"

#include <cmath>
#include <nlohmann/json.hpp>

#include "core/metrics/named_metrics.h"
#include "core/metrics/reported_loss.h"

namespace gossamer {
namespace {

constexpr const char* kStateSection = "strategy";
constexpr const char* kEndSection = "strategy has ended";

}  // namespace

// The other fields, such as the number of clients, have no noise. Test metrics are safe, since only the
// server of a private run evaluates.
std::string record_for_strategy(const RoundMetrics& metrics, bool is_private) {
  if (!is_private) return to_json(metrics);
  const auto whole = nlohmann::ordered_json::parse(to_json(metrics));
  nlohmann::ordered_json kept;
  for (const auto& [name, value] : whole.items()) {
    if (name == "round" || name == "epsilon" || name.starts_with("test_")) kept[name] = value;
  }
  return kept.dump();
}

std::map<std::string, double> metrics_for_strategy(const UpdateInfo& info) {
  std::map<std::string, double> metrics;
  for (const auto& [name, sum] : named_metrics_of(info.notes)) metrics[name] = sum.mean();
  if (info.samples > 0 && !std::isnan(loss_of(info))) metrics["loss"] = info.train_loss;
  return metrics;
}

void StrategyState::save(CheckpointWriter& writer) const {
  writer.add(kStateSection, std::as_bytes(std::span(bytes)));
  writer.add_pod(kEndSection, static_cast<std::uint8_t>(has_ended_run));
}

void StrategyState::restore(const CheckpointReader& reader) {
  bytes = reader.text(kStateSection);
  has_ended_run = reader.pod<std::uint8_t>(kEndSection) != 0;
}

}  // namespace gossamer
