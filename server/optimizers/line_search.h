#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/layout.h"
#include "core/notes/search_report.h"
#include "core/options.h"
#include "server/optimizers/search_directions.h"
#include "server/optimizers/step_search.h"

namespace gossamer {

// The weighted mean of clients' losses and gradients. In double precision, since near the minimum the
// clients' gradients cancel.
struct PooledLoss {
  static constexpr double kBeyondFloats = std::numeric_limits<double>::infinity();

  double loss = 0;
  std::vector<double> gradient;

  double gradient_max() const;
};

// The stopping rule of lbfgs and conjugate_gradient, and its messages for the user.
struct SearchGoal {
  explicit SearchGoal(const Options& options);

  // Returns the message for the end of the run; empty unless the run ends with this round.
  std::string end_message(SearchEnd end, double gradient_max, std::int64_t clients, Round round) const;
  std::string describe_state(const char* state, double gradient_max, std::int64_t clients) const;

  std::string tolerance_key;
  double tolerance;
  Round rounds;
  std::int64_t population;
};

// The rounds of lbfgs or conjugate_gradient, for a server and for peers. It proposes trial points, and its
// owner supplies the pooled loss at each. The same losses give the same bits.
class LineSearch {
 public:
  static constexpr std::int64_t kMostInterruptions = 10;

  LineSearch(const Options& options, std::size_t parameters);

  // Begins a round. `origin` is the pooled loss of `clients` at `model`.
  void begin(std::shared_ptr<const Parameters> model, PooledLoss origin, std::span<const ClientId> clients);
  // Returns true if point() is a trial that awaits report_loss(), and false if it is the round's new model.
  bool is_open() const noexcept { return steps_.has_value(); }
  const std::shared_ptr<const Parameters>& point() const noexcept { return point_; }
  // Takes the pooled loss at point(). A non-finite loss means too long a step, and needs no gradient.
  void report_loss(const PooledLoss& there);
  // Counts a round that is dropped. Returns whether that makes kMostInterruptions in a row.
  bool interrupt() { return ++record_.interruptions >= kMostInterruptions; }

  const SearchGoal& goal() const noexcept { return goal_; }
  SearchEnd end() const noexcept { return record_.end; }
  // Returns the largest absolute gradient component at the newest model.
  double gradient_max() const noexcept { return gradient_max_; }

  // Saves the state as views, not copies. Inside a round, saves the state that the round began with.
  void save(CheckpointWriter& writer) const;
  // Throws FileError if the checkpoint does not fit.
  void restore(const CheckpointReader& reader);
  // Returns an upper bound on the size of a checkpoint that holds only this search.
  static std::size_t most_saved_bytes(const Options& options, std::size_t parameters);

 private:
  struct Record {
    std::uint64_t clients = 0;  // a checksum of the clients that the next three fields refer to
    double least_loss = PooledLoss::kBeyondFloats, least_gradient = PooledLoss::kBeyondFloats;
    std::int64_t idle_rounds = 0;    // rounds since least_loss or least_gradient was lowered
    std::int64_t interruptions = 0;  // dropped rounds in a row
    SearchEnd end = SearchEnd::none;
  };

  void propose_point();
  void accept_trial_point(const PooledLoss& there);
  void finish_round_without_step();
  void finish_round(const PooledLoss& result);

  SearchGoal goal_;
  std::size_t parameters_;
  SearchDirections directions_;
  Record record_;
  double gradient_max_ = 0;

  // The state of the open round.
  std::shared_ptr<const Parameters> model_, point_;
  std::vector<ClientId> clients_;
  PooledLoss origin_;
  SearchLine line_;
  std::optional<StepSearch> steps_;
};

}  // namespace gossamer
