#include "core/system/launcher.h"

#include <unistd.h>

#include <array>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <fstream>

namespace gossamer {
namespace {

int number_from_environment(const char* name) {
  int number = 0;
  if (const char* text = std::getenv(name)) std::from_chars(text, text + std::strlen(text), number);
  return number;
}

}  // namespace

std::optional<Launch> find_launch() {
  struct Variables {
    const char *rank, *copies;
    bool apply;
  };
  // srun may start the others, so it comes last. With --pty it starts a shell for a person.
  const bool is_interactive = std::getenv("SLURM_PTY_PORT") != nullptr;
  const std::array<Variables, 4> launchers{{
      {"OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", true},
      {"RANK", "WORLD_SIZE", std::getenv("TORCHELASTIC_RUN_ID") != nullptr},
      {"PMI_RANK", "PMI_SIZE", true},
      {"SLURM_PROCID", "SLURM_STEP_NUM_TASKS", !is_interactive},
  }};
  for (const Variables& names : launchers) {
    if (const int copies = number_from_environment(names.copies); names.apply && copies > 0)
      return Launch{number_from_environment(names.rank), copies, names.copies};
  }
  return std::nullopt;
}

bool Launch::is_indirect() const {
  std::ifstream parent("/proc/" + std::to_string(::getppid()) + "/environ");
  for (std::string entry; std::getline(parent, entry, '\0');) {
    if (entry.starts_with(variable + "=")) return true;
  }
  return false;
}

std::string Launch::describe() const {
  return "a launcher has started " + std::to_string(copies) + " copies (" + variable + ")";
}

}  // namespace gossamer
