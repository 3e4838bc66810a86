#pragma once

#include "core/options.h"

namespace gossamer {

// Returns whether a server or client reads the data of all sites, as a simulation does.
inline bool has_pooled_data(const Options& options) {
  return options.schema().find("data.pooled") != nullptr && options.flag("data.pooled");
}

}  // namespace gossamer
