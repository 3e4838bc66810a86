#pragma once

#include <string>
#include <vector>

#include "core/registry.h"

namespace gossamer {

// `gossamer list --json`: one object with "keys" (the fields of each OptionSpec) and "registries".
std::string list_as_json(const OptionSchema& schema, const std::vector<MethodGroup>& groups);

}  // namespace gossamer
