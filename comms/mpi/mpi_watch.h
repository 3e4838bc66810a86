#pragma once

#include <array>
#include <chrono>

#include "comms/liveness/silent_ranks.h"
#include "comms/mpi/mpi_communicator.h"

namespace gossamer {

// Names the ranks that hold up a job. A rank sends heartbeats while it sends or waits, so those that wait for
// it are not blamed. Rank 0 watches all others, and rank 1 watches rank 0. Construction is collective.
class MpiWatch {
 public:
  MpiWatch(Rank self, int world_size);

  // Sends a heartbeat and checks the watched ranks, once per second. Call it whenever this rank sends or
  // waits.
  void beat();
  // Makes beat() end the job if a watched rank is silent for so long; 0: never. If `goes_on`, the job does
  // not need all ranks before its barriers.
  void set_limit(Seconds limit, bool goes_on) noexcept { limit_ = limit, goes_on_ = goes_on; }
  // Waits for all ranks, without spinning.
  void barrier();
  // The last barrier, after which no heartbeat is under way.
  void close();

 private:
  using Clock = std::chrono::steady_clock;
  using Host = std::array<char, MPI_MAX_PROCESSOR_NAME>;

  void receive_heartbeats();
  void await(MPI_Request& request);
  void end_job_if_stuck() const;

  const Communicator communicator_;
  const Rank watcher_;
  bool is_beating_;
  Host host_{};
  MPI_Request heartbeat_ = MPI_REQUEST_NULL;
  Clock::time_point last_beat_{};
  SilentRanks silent_;
  Seconds limit_ = 0;
  bool goes_on_ = false;
};

}  // namespace gossamer
