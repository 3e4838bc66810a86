#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "core/metrics.h"
#include "core/types.h"
#include "core/update.h"
#include "core/work_terms.h"
#include "server/members.h"

namespace gossamer {

// What the coordinator asks its driver to do, in order.
struct SendModel {
  Round round;                    // of work: the run's in lockstep, otherwise these clients' own
  std::vector<ClientId> clients;  // ascending
  Compressed model;               // encoded once, for all of them
  std::optional<Seconds> deadline;
  Seconds since = 0;   // when this work began
  bool again = false;  // the same work on the same model as before, for one who may have lost it
  WorkTerms terms{};
  std::vector<Compressed> more{};  // the ranges of a server's further shards, where they are in this process
  // Of a difference: the mark of what it is a difference to, of each range. Empty: a whole model.
  std::vector<std::uint64_t> bases{};
  // The bytes of a mask that these clients have had before a restart. They are not counted again.
  std::size_t repeated_bytes = 0;

  std::uint64_t base() const noexcept { return bases.empty() ? 0 : bases.front(); }
};
// These clients need not finish this round's work: nobody waits for it any more.
struct Abandon {
  Round round;
  std::vector<ClientId> clients;  // ascending
};
// A round is over. The driver completes the metrics (bytes, time, evaluation), records them and answers with
// committed().
struct Commit {
  RoundMetrics metrics;
  bool last = false;   // the run ends with it, and it is evaluated whatever run.eval_every says
  double weight = 0;   // of the updates that went into the round, together
  std::string note{};  // for people; mostly empty
};
struct Finish {
  bool success;
  std::string reason;
};
// This client's update of the round does not count. It stays, and is told why.
struct Refuse {
  ClientId client;
  Round round;
  std::string reason;
};
std::string describe(const Refuse& refusal, const Children& children);
// Of an aggregator: its answer to its parent's model.
struct Report {
  CompressedUpdate update;
  std::string note{};  // for people, of its secure sums; mostly empty
};
// The driver keeps a virtual clock: at this time it says deadline(token).
struct Wake {
  std::int64_t token;
  Seconds at;
};
// data.standardize = shared: what all examples are scaled by, the means of all features and then their
// deviations.
struct Scaled {
  std::vector<float> scale;
  std::string warning{};  // for people; mostly empty
};
using Action = std::variant<SendModel, Abandon, Commit, Finish, Refuse, Report, Wake, Scaled>;
using Actions = std::vector<Action>;

}  // namespace gossamer
