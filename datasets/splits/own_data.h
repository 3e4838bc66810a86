#pragma once

#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

// Returns a data set of `clients` clients in which any client's data is the whole of `site`.
std::unique_ptr<FederatedData> make_own_data(std::unique_ptr<FederatedData> site, std::int64_t clients);

}  // namespace gossamer
