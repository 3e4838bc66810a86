#pragma once

#include <string>

namespace gossamer::testing {

// The program under test, as the build made it.
extern const std::string kProgram;

// Loads it into this process, once, so that forks need not load libtorch.
void preload_program();

// Turns a fork into a run of the program. Only `plot` and `partition` get the real gnuplot: a run's curve
// takes longer than a small run.
[[noreturn]] void become_program(int argc, char** argv);

}  // namespace gossamer::testing
