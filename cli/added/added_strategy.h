#pragma once

#include <memory>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

class Strategy;

// Makes the strategy of add_strategy() that server.strategy names; null if there is none. With
// `checks_settings`, it warns after a round of the app.* settings that this process has not read.
std::shared_ptr<Strategy> make_added_strategy(const Options& options,
                                              std::shared_ptr<const ParameterLayout> layout,
                                              bool checks_settings);

}  // namespace gossamer
