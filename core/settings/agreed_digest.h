#pragma once

#include <cstdint>

#include "core/options.h"
#include "core/settings/key_scope.h"

namespace gossamer {

// Returns the digest that the processes of a run compare. Unlike Options::digest() of stored runs, it has no
// paths: model.file and a graph count by their checksums, and devices.trace (for simulations) not at all.
inline std::uint64_t agreed_digest(const Options& options) {
  const auto is_set = [&](const char* key) {
    return options.schema().find(key) != nullptr && !options.text(key).empty();
  };
  const bool has_module = is_set("model.file_checksum");
  const bool has_graph =
      is_set("topology.graph") && is_file_path_value("topology.graph", options.text("topology.graph"));
  // Ignore server.evaluate with pipeline stages: only their leader knows whether there are test examples.
  const bool has_stages =
      options.schema().find("pipeline.stages") != nullptr && options.integer("pipeline.stages") > 1;
  if (!has_module && !has_graph && !has_stages && !is_set("devices.trace")) return options.digest();
  Options agreed = options;
  if (has_module) agreed.set("model.file", options.text("model.file_checksum"));
  if (has_graph) agreed.set("topology.graph", value_for_comparison(options, "topology.graph"));
  if (is_set("devices.trace")) agreed.set("devices.trace", "");
  if (has_stages) agreed.set("server.evaluate", "server");
  return agreed.digest();
}

}  // namespace gossamer
