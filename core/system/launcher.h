#pragma once

#include <optional>
#include <string>

namespace gossamer {

// This process's place among the copies that mpirun, srun or torchrun has started.
struct Launch {
  int rank = 0;
  int copies = 1;
  std::string variable;  // the environment variable that gave `copies`

  // Returns whether a script or program lies between the launcher and this process.
  bool is_indirect() const;
  // Returns "a launcher has started N copies (VARIABLE)".
  std::string describe() const;
};

// Reads the launcher's environment variables. Returns nothing if there is no launcher.
std::optional<Launch> find_launch();

// Returns how many launched processes run on this host; 1 if no launcher says.
int processes_on_this_host();

}  // namespace gossamer
