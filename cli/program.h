#pragma once

namespace gossamer {

// Runs the CLI, for a main() that links the library and has added methods of its own (docs/library.md).
// Returns the exit code. It may re-execute the process with the environment that OpenBLAS reads when it is
// loaded, so do nothing before it but add methods.
int run_program(int argc, char** argv);

}  // namespace gossamer
