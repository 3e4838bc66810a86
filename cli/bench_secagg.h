#pragma once

#include "cli/command_line.h"

namespace gossamer {

// `gossamer bench secagg`: a secure sum beside its cipher and key agreements alone. Returns the exit code.
int bench_secagg(const CommandLine& line);

}  // namespace gossamer
