#include "core/system/launcher.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <sstream>

namespace gossamer {
namespace {

int number_from_environment(const char* name) {
  int number = 0;
  if (const char* text = std::getenv(name)) std::from_chars(text, text + std::strlen(text), number);
  return number;
}

// Slurm lists the tasks of all nodes: "4(x2),3" means 4, 4 and 3.
int slurm_tasks_on_this_node() {
  const char* const text = std::getenv("SLURM_STEP_TASKS_PER_NODE");
  std::istringstream list(text == nullptr ? "" : text);
  int nodes_before = number_from_environment("SLURM_NODEID");
  for (std::string entry; std::getline(list, entry, ',');) {
    const char* const end = entry.data() + entry.size();
    int tasks = 0, nodes = 1;
    std::from_chars(entry.data(), end, tasks);
    if (const std::size_t x = entry.find('x'); x != std::string::npos)
      std::from_chars(entry.data() + x + 1, end, nodes);
    if (nodes_before < nodes) return tasks;
    nodes_before -= std::max(nodes, 0);
  }
  return 0;
}

}  // namespace

std::optional<Launch> find_launch() {
  struct Variables {
    const char *rank, *copies;
    bool apply;
  };
  // srun comes last, since it may start the other launchers. With --pty it starts an interactive shell.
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

int processes_on_this_host() {
  // srun comes last, since it may start the other launchers.
  for (const char* name : {"OMPI_COMM_WORLD_LOCAL_SIZE", "LOCAL_WORLD_SIZE", "MPI_LOCALNRANKS"}) {
    if (const int copies = number_from_environment(name); copies > 0) return copies;
  }
  return std::max(1, slurm_tasks_on_this_node());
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
