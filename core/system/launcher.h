#pragma once

#include <optional>
#include <string>

namespace gossamer {

// This process's place among the copies that mpirun, srun or torchrun has started.
struct Launch {
  int rank = 0;
  int copies = 1;
  std::string variable;  // of the environment, which has `copies`

  // Whether a script or program lies between the launcher and this process.
  bool is_indirect() const;
  // For messages.
  std::string describe() const;
};

// Not set without a launcher.
std::optional<Launch> find_launch();

// How many of the copies run on this host; 1 if no launcher tells.
int copies_on_this_host();

}  // namespace gossamer
