#pragma once

#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

// The data of one site, undivided, in the place of any one of so many clients.
std::unique_ptr<FederatedData> make_own_data(std::unique_ptr<FederatedData> site, std::int64_t clients);

}  // namespace gossamer
