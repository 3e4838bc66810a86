#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "core/metrics/metrics.h"
#include "core/types.h"
#include "core/update.h"
#include "core/work_terms.h"
#include "server/members.h"

namespace gossamer {

// The coordinator does no I/O. It returns these actions, and its driver carries them out in order.
struct SendModel {
  Round round;                    // the run's round in lockstep; otherwise these clients' own round
  std::vector<ClientId> clients;  // ascending
  Compressed model;               // encoded once for all these clients
  std::optional<Seconds> deadline;
  Seconds since = 0;   // when this work began
  bool again = false;  // repeats earlier work on the same model, for a client that may have lost it
  WorkTerms terms{};
  std::vector<Compressed> more{};  // the model ranges of the other shards, if those are in this process
  // If the model is sent as a difference, this identifies the base model of each shard. Otherwise it is
  // empty.
  std::vector<std::uint64_t> bases{};
  // The bytes of a pruning mask that these clients got before a restart. They are not counted again.
  std::size_t repeated_bytes = 0;

  std::uint64_t base() const noexcept { return bases.empty() ? 0 : bases.front(); }
};
// Tells these clients to cancel the round's work, since the server no longer waits for it.
struct Abandon {
  Round round;
  std::vector<ClientId> clients;  // ascending
};
// Ends a round. The driver completes the metrics (bytes, time, evaluation), records them and answers with
// committed().
struct Commit {
  RoundMetrics metrics;
  bool last = false;   // the run's last round, which is evaluated regardless of run.eval_every
  double weight = 0;   // the total weight of the round's updates
  std::string note{};  // a remark for the log; mostly empty
  std::string warning{};
};
struct Finish {
  bool success;
  std::string reason;
};
// Tells a client why its update of this round does not count. The client stays in the run.
struct Refuse {
  ClientId client;
  Round round;
  std::string reason;
};
std::string describe(const Refuse& refusal, const Children& children);
// Sends an aggregator's combined update to its parent in the tree.
struct Report {
  CompressedUpdate update;
  std::string note{};  // a remark on its secure sums, for the log; mostly empty
};
// Asks a driver with a virtual clock to deliver Deadline{token} at this time.
struct Wake {
  std::int64_t token;
  Seconds at;
};
// Announces the normalization statistics of data.standardize = shared: the means of all features, then their
// standard deviations.
struct Scaled {
  std::vector<float> scale;
  std::string warning{};  // for the log; mostly empty
};
using Action = std::variant<SendModel, Abandon, Commit, Finish, Refuse, Report, Wake, Scaled>;
using Actions = std::vector<Action>;

}  // namespace gossamer
