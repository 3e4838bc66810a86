// The executable: loads the program and runs it.
#include <dlfcn.h>

#include <cstdio>

#include "cli/fleet/standby.h"
#include "cli/load.h"
#include "core/error.h"
#include "core/system/end_process.h"

int main(int argc, char** argv) {
  gossamer::Standby standby{argv, std::nullopt};
#ifdef GOSSAMER_HAVE_ZMQ
  try {
    standby.wakeup = gossamer::wait_in_standby();
  } catch (const gossamer::Error& error) {
    std::fprintf(stderr, "gossamer: %s\n", error.what());
    return error.exit_code();
  }
#endif
  if (gossamer::load_program() == nullptr) gossamer::end_process(3);
  using Main = int (*)(int, char**, gossamer::Standby*);
  const auto program = reinterpret_cast<Main>(dlsym(RTLD_DEFAULT, "gossamer_main_with"));
  if (program == nullptr) std::fprintf(stderr, "gossamer: %s\n", dlerror());
  gossamer::end_process(program == nullptr ? 3 : program(argc, argv, &standby));
}
