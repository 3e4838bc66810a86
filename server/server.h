#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "comms/shard_codec.h"
#include "compression/compressor.h"
#include "core/checkpoint.h"
#include "core/layout.h"
#include "privacy/private_sum.h"
#include "server/aggregators/aggregator.h"
#include "server/aggregators/coverage.h"
#include "server/model_stream.h"
#include "server/optimizers/server_optimizer.h"
#include "server/staleness/correction.h"
#include "server/staleness/stale_statistics.h"
#include "server/strategy/strategy.h"

namespace gossamer {

inline constexpr const char* kWithoutWeight = "an update without weight";

class NarrowForm;
class Packing;
struct PartialUpdate;

// The server's half of the journey of one update: what happens to the numbers. Who takes part, when work
// starts and when updates become a model is the Coordinator's business. Does no I/O, holds no clock, starts
// no thread.
class Server {
 public:
  Server(const Options& options, std::shared_ptr<const Parameters> initial);

  // Encodes a version of the model as a whole, once for everybody who gets it.
  // A pruned model comes with its mask.
  Compressed encode(const std::shared_ptr<const Parameters>& version) const;
  // The model as it is now, for a cohort that begins a round together. Once a round.
  ModelStream::Broadcast broadcast(Round round) { return broadcast(packed(model_), round); }
  // The same with another version in its place, as packed() returns it. The mask is not added.
  ModelStream::Broadcast broadcast(const std::shared_ptr<const Parameters>& version, Round round) {
    return stream_.next(version, round);
  }
  // The values of a version that are not pruned.
  std::shared_ptr<const Parameters> packed(std::shared_ptr<const Parameters> version) const;
  const ModelStream& stream() const noexcept { return stream_; }
  // Forgets what was received since the last commit(). What comes next belongs to this round.
  void begin(Round round = 0);
  // Takes in an update: of this round's model, weighted by its examples; or of the older version `base`, with
  // the weight of its staleness. A malformed one changes nothing.
  Result<std::monostate> receive(const CompressedUpdate& update);
  Result<std::monostate> receive(const CompressedUpdate& update, double weight);
  Result<std::monostate> receive_stale(const CompressedUpdate& update, double weight, const Parameters& base);
  // Multiplies this round's update of the client by `factor`, when it is taken in.
  void shorten(ClientId client, double factor);
  // Whether the algorithm has a companion that is a mean over all clients by their examples.
  bool weighs_companions() const noexcept { return !uniform_weights_ && !companion_prefix_.empty(); }
  // Prepares the next commit(), as ShardOrder::Kind::keep_companions and count_companions say.
  void weigh_companions(ShardOrder::Kind kind, double value);
  // Tells the optimizer that the next commit() has the examples of so many usual ones.
  void count_next_step_as(double steps);
  // Takes in all updates of the round at once: the mean that a secure sum has given, and its weight.
  void receive_mean(FloatBuffer mean, std::int64_t updates, double weight);
  // The floats of an update, and receive_stale() of floats that the caller has decoded and changed.
  Result<FloatBuffer> decode(const Compressed& update) const;
  void receive_stale(const UpdateInfo& info, FloatBuffer values, double weight, const Parameters& base);
  // Makes the next model version of what was received. Without a single update the model stays as it is, but
  // with privacy.placement = central, where it gets a round's noise.
  // `denominator`: what a mean divides by, if not by the sum of the weights. Statistics never go beyond
  // their mean.
  void commit(std::optional<double> denominator = std::nullopt);
  // Whether it does, and so has to be told: a model that stayed as it was would say that nobody came.
  bool noises_empty_rounds() const noexcept { return private_sum_.has_value(); }
  // The key of that noise (PrivacyPlan::key).
  void use_key(const NoiseKey& key) noexcept {
    if (private_sum_) private_sum_->use_key(key);
  }

  // Goes back to an earlier version of the model; what was received since the last commit() is forgotten.
  void go_back_to(std::shared_ptr<const Parameters> version);

  // The length of an update, as a vector; none where it does not describe a change of this model.
  std::optional<double> norm_of(const CompressedUpdate& update);
  // Whether an update describes a change of this model.
  Result<std::monostate> check(const Compressed& update) const;
  // A server's ranges may lie on several shards, of which only one decides. Its Server notes down what it is
  // told, for those that hold the other ranges: begin(), an update that was taken in, commit(), and forget().
  void take_notes() { takes_notes_ = true; }
  std::vector<ShardOrder> notes() { return std::exchange(notes_, {}); }
  // Nobody waits for this client's work any more. Of no consequence here, but the others may hold a part.
  void forget(ClientId client) { note(ShardOrder::Kind::forget, client); }

  // How many of the updates since begin() the server had to bound itself; none where it bounds nothing.
  std::optional<std::int64_t> reclipped() const noexcept { return reclipped_; }

  // What this round's updates are to be clipped to, where the server chooses it.
  std::optional<double> round_clip_norm() const noexcept {
    return private_sum_ && private_sum_->adapts() ? std::optional(private_sum_->clip_norm()) : std::nullopt;
  }

  // How much an update counts in a mean.
  double weight_of(const UpdateInfo& info) const;
  // Updates are encoded otherwise than compression.up says.
  void read_updates_with(std::unique_ptr<Compressor> codec) { up_ = std::move(codec); }
  // As Coordinator's.
  void spill_with(Spill spill) { spill_ = std::move(spill); }

  // Before the first round: it aggregates or updates in commit(), and outlives this object.
  void use(Strategy& strategy) noexcept { strategy_ = &strategy; }
  Strategy* strategy() const noexcept { return strategy_; }
  // For the strategy: an update of this round is an aggregator's, of so many clients.
  void add_clients_below(std::int64_t clients) noexcept { clients_below_ += clients; }
  // Whether a commit() that its strategy breaks off leaves this server as it was.
  bool can_repeat_commit() const noexcept { return !round_clip_norm() && aggregator_->state() == nullptr; }

  // Between rounds, or before restore(): from now on the values outside this mask are zero and do not travel.
  void prune(const Options& options, std::shared_ptr<const Packing> packing);
  // Null as long as nothing is pruned.
  const std::shared_ptr<const Packing>& packing() const noexcept { return packing_; }

  const std::shared_ptr<const Parameters>& model() const noexcept { return model_; }
  // Between commits: model, states of optimizer, aggregator and correction, what receivers hold.
  void save(CheckpointWriter& writer);
  void restore(const CheckpointReader& reader);

 private:
  std::optional<UpdateRanges> ranges_of(const Compressed& update) const;
  std::optional<Result<PartialUpdate>> partial_of(const CompressedUpdate& update) const;
  Result<std::monostate> accumulate(const CompressedUpdate& update, double weight);
  void apply_shortening(ClientId client, std::span<float> values) const;
  bool spills() const noexcept;
  void accumulate_decoded(FloatBuffer values, double weight);
  FloatBuffer take_direction(std::optional<double> denominator);
  std::shared_ptr<Parameters> moved_along(FloatBuffer direction);
  std::shared_ptr<Parameters> moved_by_strategy(FloatBuffer direction);
  void scale_companions(std::span<float> direction) const;
  Aggregator& aggregator();
  void clear();
  void note(ShardOrder::Kind kind, ClientId client = 0, Round round = 0, double value = 0) {
    if (takes_notes_) notes_.push_back({kind, client, round, value});
  }

  bool uniform_weights_;
  std::int64_t cohort_size_;
  std::string companion_prefix_;  // begins the names of the algorithm's companions; empty without any
  std::optional<double> companions_kept_, companions_counted_;
  std::map<ClientId, float> shortened_;
  std::shared_ptr<const Parameters> model_;
  std::unique_ptr<Compressor> up_;
  std::shared_ptr<const NarrowForm> narrow_;  // null unless updates may have this form
  ModelStream stream_;
  std::shared_ptr<const Packing> packing_;
  std::unique_ptr<Aggregator> aggregator_;
  std::optional<PrivateSum> private_sum_;   // privacy.placement = central: in place of the aggregator
  std::optional<FloatBuffer> unmasked_;     // secure aggregation: in place of both
  std::unique_ptr<Correction> correction_;  // null: none
  std::unique_ptr<ServerOptimizer> optimizer_;
  StaleStatistics statistics_;
  Coverage coverage_;
  Spill spill_;
  bool takes_partial_updates_;
  bool is_private_;
  Strategy* strategy_ = nullptr;
  std::vector<Strategy::Reply> replies_;  // if it aggregates
  bool has_begun_ = false;  // the aggregator
  std::int64_t received_ = 0, clients_below_ = 0;
  double received_weight_ = 0;
  Round round_ = 0;
  std::optional<std::int64_t> reclipped_;
  bool takes_notes_ = false;
  std::vector<ShardOrder> notes_;
};

// A version of `model` with the floats of a checkpoint's section. Throws FileError if they do not fit.
std::shared_ptr<const Parameters> read_version(const CheckpointReader& reader, const std::string& section,
                                               const Parameters& model);

}  // namespace gossamer
