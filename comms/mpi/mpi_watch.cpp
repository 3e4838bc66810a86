#include "comms/mpi/mpi_watch.h"

#include <thread>
#include <utility>

#include "core/logging.h"

namespace gossamer {
namespace {

bool is_complete(MPI_Request& request) {
  int done = 0;
  check_mpi(MPI_Test(&request, &done, MPI_STATUS_IGNORE), "MPI_Test");
  return done != 0;
}

}  // namespace

MpiWatch::MpiWatch(Rank self, int world_size) : watcher_(self == 0 ? 1 : 0), is_beating_(world_size > 1) {
  int length = 0;
  check_mpi(MPI_Get_processor_name(host_.data(), &length), "MPI_Get_processor_name");
  for (Rank rank = 0; rank < world_size; ++rank) {
    if (self == (rank == 0 ? 1 : 0)) silent_.record_heartbeat(rank, "an unknown host");
  }
  beat();
}

void MpiWatch::beat() {
  const Clock::time_point now = Clock::now();
  if (!is_beating_ || now - last_beat_ < std::chrono::seconds(1)) return;
  // Synchronous, so that heartbeats do not pile up at a stalled watcher.
  if (is_complete(heartbeat_))
    check_mpi(MPI_Issend(host_.data(), sizeof host_, MPI_CHAR, watcher_, 0, communicator_.get(), &heartbeat_),
              "MPI_Issend");
  receive_heartbeats();
  const std::chrono::duration<double> gap = now - std::exchange(last_beat_, now);
  if (const std::string warning = silent_.advance_clock(gap.count()); !warning.empty()) log_warning(warning);
  if (!goes_on_) end_job_if_stuck();
}

// No exception, since unwinding would run collectives that wait for that rank.
void MpiWatch::end_job_if_stuck() const {
  const auto stuck = limit_ > 0 ? silent_.stuck_rank(limit_) : std::nullopt;
  if (!stuck) return;
  log_error("no message from " + *stuck + "; raise train.stuck_timeout_s if a rank may be busy for so long");
  MPI_Abort(MPI_COMM_WORLD, 3);
}

void MpiWatch::receive_heartbeats() {
  for (;;) {
    int found = 0;
    MPI_Message message = MPI_MESSAGE_NULL;
    MPI_Status status;
    check_mpi(MPI_Improbe(MPI_ANY_SOURCE, 0, communicator_.get(), &found, &message, &status), "MPI_Improbe");
    if (found == 0) return;
    Host host{};
    check_mpi(MPI_Mrecv(host.data(), sizeof host, MPI_CHAR, &message, MPI_STATUS_IGNORE), "MPI_Mrecv");
    host.back() = 0;
    silent_.record_heartbeat(status.MPI_SOURCE, host.data());
  }
}

void MpiWatch::await(MPI_Request& request) {
  while (!is_complete(request)) {
    receive_heartbeats();
    beat();
    end_job_if_stuck();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

void MpiWatch::barrier() {
  MPI_Request request = MPI_REQUEST_NULL;
  check_mpi(MPI_Ibarrier(communicator_.get(), &request), "MPI_Ibarrier");
  await(request);
}

void MpiWatch::close() {
  barrier();
  is_beating_ = false;
  await(heartbeat_);
  barrier();
}

}  // namespace gossamer
