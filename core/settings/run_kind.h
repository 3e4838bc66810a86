#pragma once

#include <array>
#include <concepts>
#include <string_view>

#include "core/options.h"

// Shared predicates on a run's settings. scripts/check_settings.py refuses other comparisons of these
// settings with a literal.
namespace gossamer {

// Returns the setting's text, or `absent` if the schema lacks it, as in a program with only some libraries.
inline std::string_view setting_text_or(const Options& options, std::string_view setting,
                                        std::string_view absent) {
  return options.schema().find(setting) == nullptr ? absent : options.text(setting);
}

// Returns whether this value of privacy.mechanism makes a run differentially private.
inline bool adds_noise(std::string_view mechanism) { return mechanism != "none"; }
inline bool is_private_run(const Options& options) {
  return adds_noise(setting_text_or(options, "privacy.mechanism", "none"));
}
inline bool has_noise_placement(const Options& options) {
  return setting_text_or(options, "privacy.placement", "none") != "none";
}
// Returns whether single examples are clipped and noised, as in DP-SGD.
inline bool has_example_noise(const Options& options) {
  return setting_text_or(options, "privacy.placement", "none") == "example";
}
inline bool has_client_noise(const Options& options) {
  return setting_text_or(options, "privacy.placement", "none") == "client";
}
inline bool has_central_noise(const Options& options) {
  return setting_text_or(options, "privacy.placement", "none") == "central";
}
inline bool has_distributed_noise(const Options& options) {
  return setting_text_or(options, "privacy.placement", "none") == "distributed";
}
inline bool has_secure_aggregation(const Options& options) {
  return setting_text_or(options, "privacy.secure_aggregation", "none") != "none";
}
inline bool uses_bonawitz(const Options& options) {
  return setting_text_or(options, "privacy.secure_aggregation", "none") == "bonawitz";
}

// Returns whether clients talk to the server directly, and not through the aggregators of a tree.
inline bool has_parameter_server(const Options& options) {
  return setting_text_or(options, "topology.name", "parameter_server") == "parameter_server";
}
inline bool has_aggregator_tree(const Options& options) {
  return setting_text_or(options, "topology.name", "") == "tree";
}
// Returns whether the topology is one of the two built-in ones with a server at their root.
inline bool has_root_server(const Options& options) {
  return has_parameter_server(options) || has_aggregator_tree(options);
}
inline bool has_reduction_tree(const Options& options) {
  return setting_text_or(options, "topology.name", "") == "reduction_tree";
}
inline bool is_gossip_run(const Options& options) {
  return setting_text_or(options, "topology.name", "") == "gossip";
}

// Returns whether clients ask for the model when they need it, and do not get it with their work.
inline bool pulls_on_request(const Options& options) {
  return setting_text_or(options, "sync.pull", "") == "on_request";
}

inline bool evaluates_at_server(const Options& options) {
  return setting_text_or(options, "server.evaluate", "server") == "server";
}
inline bool evaluates_at_clients(const Options& options) {
  return setting_text_or(options, "server.evaluate", "") == "clients";
}
inline bool never_evaluates(const Options& options) {
  return setting_text_or(options, "server.evaluate", "") == "never";
}

// The values of compression.up that other code treats specially, and their names in the same order.
enum class UpdateMethod {
  none,
  automatic,
  fp16,
  bf16,
  int8,
  one_bit,
  terngrad,
  qsgd,
  top_k,
  dgc,
  adacomp,
  esgd,
  wangni,
  random_k,
  random_mask,
  sketched,
  eden,
  low_rank,
  powersgd
};
inline constexpr std::array kUpdateMethodNames{"none",     "auto",     "fp16",     "bf16",     "int8",
                                               "one_bit",  "terngrad", "qsgd",     "top_k",    "dgc",
                                               "adacomp",  "esgd",     "wangni",   "random_k", "random_mask",
                                               "sketched", "eden",     "low_rank", "powersgd"};

// Returns whether compression.up is one of these methods.
bool compresses_with(const Options& options, std::same_as<UpdateMethod> auto... methods) {
  const std::string_view chosen = setting_text_or(options, "compression.up", "none");
  return ((chosen == kUpdateMethodNames.at(static_cast<std::size_t>(methods))) || ...);
}
inline bool has_update_compressor(const Options& options) {
  return !compresses_with(options, UpdateMethod::none);
}

}  // namespace gossamer
