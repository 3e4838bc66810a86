#pragma once

#include "cli/command_line.h"

namespace gossamer {

// `gossamer bench privacy`: noise beside the drawing of its random bytes. Returns the exit code.
int bench_privacy(const CommandLine& line);
// `gossamer bench secagg`: a secure sum beside its cipher and key agreements alone. Returns the exit code.
int bench_secagg(const CommandLine& line);

}  // namespace gossamer
