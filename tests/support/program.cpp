#include "support/program.h"

#include <cstdlib>
#include <filesystem>

#include "cli/load.h"
#include "core/system/end_process.h"
#include "core/tuning.h"

namespace gossamer::testing {
namespace {

std::string in_build(const char* name) {
  return std::filesystem::path(GOSSAMER_PROGRAM).parent_path() / name;
}

ProgramMain program_main() {
  static const ProgramMain program = load_program(in_build("libgossamer_cli.so").c_str());
  if (program == nullptr) std::exit(1);
  return program;
}

}  // namespace

const std::string kProgram = GOSSAMER_PROGRAM;

void preload_program() { program_main(); }

void become_program(int argc, char** argv) {
  settle_environment();
  const char* const path = std::getenv("PATH");
  if (path != nullptr && argc > 1 && std::string(argv[1]) != "plot" && std::string(argv[1]) != "partition")
    setenv("PATH", (in_build("no_gnuplot") + ':' + path).c_str(), 1);
  end_process(program_main()(argc, argv));
}

}  // namespace gossamer::testing
