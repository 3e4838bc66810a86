#pragma once

#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

// Returns data of tokens with one label per text, its last. LEAF's models predict only that character.
std::unique_ptr<FederatedData> with_last_labels(std::unique_ptr<FederatedData> data);

}  // namespace gossamer
