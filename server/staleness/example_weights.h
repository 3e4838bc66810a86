#pragma once

#include <cstdint>

#include "core/cohort/client_sizes.h"

namespace gossamer {

// Weighs updates that arrive one by one by their examples, and counts their staleness and the run's rounds in
// examples too. With equal clients, each weight is 1 and each version counts once.
class ExampleWeights {
 public:
  struct Weighed {
    double weight;
    Round staleness;
  };

  explicit ExampleWeights(const Options& options);

  // Each client's work begins and ends in turn.
  void begin_work(ClientId client) { count_work(client, +1); }
  void end_work(ClientId client) { count_work(client, -1); }
  // Weighs the update of a client that is still at work, which it began when applied() was `since`.
  // `denominator` is that of the sync mode.
  Weighed weigh(ClientId client, double examples, double since, double denominator);
  // Notes that the client's update counts towards the next version.
  void add(ClientId client, double weight);
  // Returns the mean weight of the version's updates, or 1 without any.
  double commit();

  // Returns the sum, over all versions, of the mean size of their updates.
  double applied() const noexcept { return applied_; }
  // Returns how many rounds' worth of examples `applied` is, by sync.total_examples, but at most `versions`.
  Round rounds_of(double applied, Round versions) const;

  void save(CheckpointWriter& writer) const;
  // Call it before any work begins.
  void restore(const CheckpointReader& reader);

 private:
  void count_work(ClientId client, int change);

  const std::int64_t cohort_, update_examples_;
  const double rate_;  // the share of an update of weight 1 that the model gets, before the denominator
  ClientSizes sizes_;
  std::int64_t at_work_ = 0, unknown_at_work_ = 0, examples_at_work_ = 0;
  std::int64_t pending_ = 0, pending_examples_ = 0;
  double pending_weight_ = 0, applied_ = 0;
};

}  // namespace gossamer
