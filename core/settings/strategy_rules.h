#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "core/layout.h"
#include "core/options.h"
#include "core/settings/added_methods.h"
#include "core/text/text.h"

// The setting that tells all processes which parts the server's strategy has (docs/strategies.md).
namespace gossamer {

inline constexpr const char* kStrategyKey = "server.strategy";

// Returns whether the strategy defines `part`: plan, aggregate, update, plan_evaluation, extra, or
// after_round, which every strategy has.
inline bool strategy_has(const Options& options, std::string_view part) {
  if (options.schema().find(kStrategyKey) == nullptr) return false;
  const AddedMethod* const added = find_added(kStrategyKey, options.text(kStrategyKey));
  return std::ranges::contains(split(added != nullptr ? added->parts : options.text(kStrategyKey)), part);
}

// Returns whether the strategy chooses clients and sends them settings.
inline bool strategy_plans_rounds(const Options& options) {
  return strategy_has(options, "plan") || strategy_has(options, "plan_evaluation");
}

// The name prefix of a strategy's extra tensors. They are parameters of the layout, so they are sent and
// summed with the update. They are not part of the user's model, and the server keeps them at zero.
inline constexpr std::string_view kExtraPrefix = "gossamer.extra/";
inline bool is_extra(const TensorSpec& tensor) { return tensor.name.starts_with(kExtraPrefix); }

// Returns the size limit for the settings that one client is sent in a round.
inline std::uint64_t most_settings_bytes(const ParameterLayout& layout) {
  return (std::uint64_t{256} << 20U) + 2 * sizeof(float) * layout.size();
}

}  // namespace gossamer
