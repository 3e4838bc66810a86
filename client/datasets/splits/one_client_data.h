#pragma once

#include <functional>
#include <memory>

#include "client/datasets/dataset.h"

namespace gossamer {

// The data set of a process that is one client: from the time that its examples are asked for, it holds these
// and no others. What else is asked for later is loaded again by `load`.
std::unique_ptr<FederatedData> make_one_client_data(std::unique_ptr<FederatedData> all,
                                                    std::function<std::unique_ptr<FederatedData>()> load);

}  // namespace gossamer
