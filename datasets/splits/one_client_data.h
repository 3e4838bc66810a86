#pragma once

#include <functional>
#include <memory>

#include "datasets/dataset.h"

namespace gossamer {

// Returns a data set for a process with a single client. Once that client's examples are requested, it frees
// all others; `load` reloads them if they are needed later.
std::unique_ptr<FederatedData> make_one_client_data(std::unique_ptr<FederatedData> all,
                                                    std::function<std::unique_ptr<FederatedData>()> load);

}  // namespace gossamer
