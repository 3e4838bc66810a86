#pragma once

#include <string>
#include <vector>

#include "core/registry.h"

namespace gossamer {

// Returns the output of `gossamer list --json`: an object with "keys" (each OptionSpec) and "registries".
std::string list_as_json(const OptionSchema& schema, const std::vector<MethodGroup>& groups);

}  // namespace gossamer
