#pragma once

#include <string>
#include <vector>

#include "core/settings/added_methods.h"
#include "core/text/text.h"

namespace gossamer {

// Returns the chosen user-added methods, such as "model.name = net, data.dataset = scans"; empty if none.
inline std::string chosen_additions(const Options& options) {
  std::vector<std::string> chosen;
  for (const std::string key :
       {"model.name", "data.dataset", "algorithm.name", "server.strategy", "topology.name", "sync.mode"}) {
    if (is_added(options, key)) chosen.push_back(key + " = " + options.text(key));
  }
  return joined(chosen);
}

}  // namespace gossamer
