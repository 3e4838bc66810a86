#pragma once

#include "core/registry.h"

namespace gossamer {

// The names and settings of data.dataset, without a reader. registry.cpp adds the factories.
MethodGroup dataset_descriptions();

}  // namespace gossamer
