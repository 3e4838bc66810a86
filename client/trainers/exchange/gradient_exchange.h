#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <span>
#include <vector>

#include "client/trainers/clipping/factor_rule.h"
#include "client/trainers/gradients/gradient_flow.h"
#include "client/trainers/training_state.h"
#include "comms/collectives/all_reduce.h"
#include "core/buffers.h"
#include "core/error.h"
#include "core/options.h"

namespace gossamer {

// An exchange that cannot go on, by the fault of a peer. Thrown, since it comes up in the middle of a
// backward pass; who runs the peer turns it into an end of the run.
class ExchangeBroken final : public Error {
 public:
  explicit ExchangeBroken(Fault fault) : Error(fault.reason, 3), fault_(std::move(fault)) {}
  const Fault& fault() const noexcept { return fault_; }

 private:
  Fault fault_;
};

class GradientMeans;
class Stopwatch;

struct ExchangeSettings {
  std::size_t bucket_floats;  // at least 1
  FactorRule factors{};
  Stopwatch* stopwatch = nullptr;          // the trainer's
  bool may_overlap = false;                // another thread may call the collective
  std::shared_ptr<GradientMeans> means{};  // of this peer; null: gradients travel as floats
};
// `algorithm.sync_sgd.*`.
ExchangeSettings exchange_settings(const Options& options);

// Sums gradients over all peers while they are being computed: each part that the backward pass gives away
// (from the last layer to the first) is a bucket, whose sum starts at once and which the optimizer gets when
// it is complete; the next forward pass waits for the buckets of a layer just before it reads its parameters.
// So a gradient is never stored as a whole, unless sums are that slow. Of a layer that travels as its factors
// those of all peers are a bucket that is gathered, and where each peer makes some of its rows, these follow
// in buckets of their own at the end of the backward pass, when nothing else is left to compute. All peers
// have the same layers, so their collectives meet in order. One thread; calls move the bytes, except in
// overlap(). After an exception the collective may use this object's memory and the weights: they are to
// outlive that.
class GradientExchange final : public GradientFlow {
 public:
  // Rows of a weight, and the factors of all peers' examples as GradientFlow::factors() has them (zeros where
  // there are fewer examples).
  struct Product {
    const TensorSpec& weight;
    std::size_t row, rows;
    std::span<const float> factors;
    bool is_gathered = false;  // the other peers get these rows from the parameters of open()
  };
  // What is done with the sums: `begin` before the first bucket of a step, after the last one of the step
  // before; `apply` for each summed bucket once, in the order of their sums, unless no peer had a gradient
  // for it; `multiply` makes the optimizer's step on these rows by their gradient, delta^T input.
  struct Step {
    std::function<void()> begin;
    std::function<void(std::size_t offset, std::span<const float> sum)> apply;
    std::function<void(const Product& product)> multiply;
    // Momentum correction: turns a part of this peer's gradient into its share of the step, before `means`
    // compress it. Their sums are then added to the parameters, in place of `apply`.
    std::function<void(std::size_t offset, std::span<float> gradient)> to_step{};
    std::span<float> velocity{};  // what to_step keeps, for factor masking
    // Is told of gathered rows, once they are among the parameters of open(). May be empty.
    std::function<void(std::size_t offset, std::span<const float> rows)> take_rows{};
  };
  // Called again and again while peers are waited for, with how often in a row nothing has moved. May throw,
  // which ends the exchange.
  using Idle = std::function<void(int turns)>;

  // Uses `all_reduce` and `topology`, except in its destructor.
  GradientExchange(AllReduce& all_reduce, const Topology& topology, ExchangeSettings settings, Idle idle);

  int world_size() const noexcept { return all_reduce_.world_size(); }
  Rank self() const noexcept { return all_reduce_.self(); }

  // Around a round's steps: residuals come from the client's state, and go back there. Throws ForeignState.
  void begin_round(ClientId client, Round round, TrainingState& state) const;
  void end_round(TrainingState& state) const;

  // Sums values over the peers, all at once. Requires that no step is under way. Throws ExchangeBroken.
  void sum(std::span<float> values);

  // Factors need batches of at most client.batch_size. All peers must say the same, between rounds.
  void allow_factors(bool allows) noexcept { allows_factors_ = allows; }
  // Opens steps of these parameters, which rows that others have made are written to.
  void open(std::span<float> parameters, Step step);
  // A step is: before_use() of what is read, then all parts. They throw ExchangeBroken.
  void before_use(std::size_t offset, std::size_t count) override;
  std::size_t longest_part() const noexcept override { return settings_.bucket_floats; }
  std::span<float> part(std::size_t offset, std::size_t count) override;
  std::span<float> factors(const TensorSpec& weight) override;
  bool wants_factors(const TensorSpec& weight) const override;
  void poll() override { progress(); }
  void leave() override { give_part(true); }
  void leave_without_gradient() override { give_part(false); }
  bool overlaps() const noexcept override;
  void overlap(const std::function<void()>& pass) override;
  // Waits for all sums of the last step. Throws ExchangeBroken.
  void close();

  // The parameters whose steps other peers have made (DenseWay::rows), as begin and end.
  const std::set<std::pair<std::size_t, std::size_t>>& rows_of_others() const noexcept { return rows_of_others_; }

  // What this peer has sent and received since the last call.
  ExchangeBytes take_bytes();

 private:
  struct Bucket {
    enum class Kind { sum, mean, factors, rows };
    Kind kind = Kind::sum;
    std::size_t offset = 0, count = 0;   // of the parameters
    std::size_t slot = 0;                // of a sum
    const TensorSpec* weight = nullptr;  // of factors
  };
  void begin_step();
  void come_next(std::size_t offset, std::size_t count);
  void give_part(bool has_gradient);
  void add_to_mean(bool has_gradient);
  void use(const Bucket& bucket);
  void use_mean(const Bucket& bucket);
  std::span<float> sum_of(const Bucket& bucket) { return std::span(slots_[bucket.slot]).first(bucket.count); }
  void make_rows(const TensorSpec& weight);
  void start(std::span<float> values);
  void start_gather(std::span<float> values, std::size_t share);
  bool progress();
  void wait_for(std::size_t buckets);
  void wait_for_all();

  AllReduce& all_reduce_;
  const Topology& topology_;
  ExchangeSettings settings_;
  Idle idle_;
  bool allows_factors_ = true;
  std::mutex* overlapping_ = nullptr;  // guards the collective during overlap()

  // Memory of buckets. What was free last is taken first: it is still in a cache.
  std::vector<FloatBuffer> slots_;
  std::vector<std::size_t> free_slots_;
  std::map<std::size_t, FloatBuffer> factors_;  // of all peers, by the weight's offset
  FloatBuffer values_;                          // of sum()

  std::span<float> parameters_;
  Step step_;
  std::size_t end_ = 0;          // of the part that comes next in this step; 0: none
  Bucket open_part_;             // between part() or factors() and leave()
  std::vector<Bucket> buckets_;  // under way since the collective's last finish(); the first ...
  std::size_t applied_ = 0;      // ... so many have been given to the optimizer
  std::set<std::pair<std::size_t, std::size_t>> rows_of_others_;
  ExchangeBytes bytes_;
  std::map<std::pair<std::size_t, std::size_t>, ExchangeBytes> bytes_of_;  // by count and share, 0 of a sum
};

}  // namespace gossamer
