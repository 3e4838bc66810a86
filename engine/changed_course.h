#pragma once

#include <cstdint>
#include <functional>

#include "core/run_folder.h"
#include "engine/run_setup.h"

namespace gossamer {

// Brings the newest checkpoint of a resumed run to the course of `setup` (core/settings/course.h), and
// records what has changed. Throws ConfigError, and leaves the folder as it is, if these settings may not
// change.
void change_course(const RunSetup& setup, const RunFolder& folder,
                   const std::function<std::int64_t(ClientId)>& examples_of_peers);

// Logs all changes that the run has had. It goes on after the round `resumed`.
void announce_changes(const RunFolder& folder, Round resumed);

}  // namespace gossamer
