#pragma once

namespace gossamer {

using ProgramMain = int (*)(int argc, char** argv);

// Sets up the environment, loads the program (libgossamer_cli), by default from beside the executable, and
// returns its main(). On failure prints a line to stderr and returns null. The program is opened and not
// linked because OpenBLAS chooses its kernels when it is loaded, and takes unknown AVX-512 CPUs for Haswell;
// so its environment variables must be set before libtorch is loaded.
ProgramMain load_program(const char* path = "libgossamer_cli.so");

}  // namespace gossamer
