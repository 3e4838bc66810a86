#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/layout.h"
#include "core/options.h"
#include "core/text.h"

// What all processes of a run know of its server's strategy (docs/strategies.md).
namespace gossamer {

inline constexpr const char* kStrategyKey = "server.strategy";

// `part` is plan, aggregate, update, plan_evaluation, extra or after_round. Every strategy has the last.
inline bool strategy_has(const Options& options, std::string_view part) {
  return options.schema().find(kStrategyKey) != nullptr &&
         std::ranges::count(split(options.text(kStrategyKey)), part) > 0;
}

// Returns whether it chooses clients, and sends them settings.
inline bool strategy_plans(const Options& options) {
  return strategy_has(options, "plan") || strategy_has(options, "plan_evaluation");
}

// Extras are parameters of the layout, so that they are sent and summed with the update. They
// are no part of the user's model, and the server keeps them at zero.
inline constexpr std::string_view kExtraPrefix = "gossamer.extra/";
inline bool is_extra(const TensorSpec& tensor) { return tensor.name.starts_with(kExtraPrefix); }

// The limit for one client's settings in a round.
inline std::uint64_t most_settings_bytes(const ParameterLayout& layout) {
  return (std::uint64_t{256} << 20U) + 2 * sizeof(float) * layout.size();
}

}  // namespace gossamer
