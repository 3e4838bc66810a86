#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/checkpoint.h"
#include "core/cohort/cohort_size.h"
#include "core/metrics/metric_reductions.h"
#include "core/options.h"
#include "server/coordinator.h"
#include "server/phases/round_phase.h"
#include "server/server.h"

namespace gossamer {

class SecureSums;

// A client's unfinished round, and the model version that it began with. `base` numbers the versions from 0
// in the order of their first appearance, as a checkpoint does.
struct HeldWork {
  ClientId client;
  Round round;
  std::uint64_t base;
};

// The state machine of a parameter server or of a tree's aggregator. It tracks the clients, assigns their
// work, and decides when updates become a new model. Subclasses implement the sync modes.
class ServerCoordinator : public Coordinator {
 public:
  // The coordinator has data.clients children, which are clients or aggregators.
  ServerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial, Children children);

  Actions handle(Event event, Seconds now) override;
  void spill_with(const Spill& spill) override { server_.spill_with(spill); }
  // Makes an aggregator continue from its parent's model. Call it before the first round or after a commit.
  // Under bsp the next round is `version` + 1.
  virtual void rebase(std::shared_ptr<const Parameters> model, Round version);
  // Sets WorkTerms::model_round for an aggregator's next rounds. The masks of secure aggregation cover it.
  void follow_round(Round model_round) noexcept { model_round_ = model_round; }
  void avoid(const std::vector<ClientId>& stalled) final { stalled_ = {stalled.begin(), stalled.end()}; }
  // Decodes the children's updates with `codec` instead of the method of compression.up.
  void read_updates_with(std::unique_ptr<Compressor> codec) { server_.read_updates_with(std::move(codec)); }

  // Starts recording the operations on this shard's range, so that the other shards can repeat them. See
  // Server::take_notes().
  void take_notes() { server_.take_notes(); }
  std::vector<ShardOrder> notes() { return server_.notes(); }
  // Returns the unfinished work that a checkpoint would hold, if any.
  virtual std::vector<HeldWork> held_work() const { return {}; }

  const Progress& progress() const noexcept override { return progress_; }
  // Returns the number of rounds completed so far.
  Round version() const noexcept override { return version_; }
  const std::shared_ptr<const Parameters>& model() const noexcept override { return server_.model(); }
  const Children& children() const noexcept override { return members_.children(); }
  std::int64_t population() const noexcept override { return members_.population(); }
  bool is_present(ClientId client) const override { return members_.is_present(client); }

  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 protected:
  // Each returns the actions for one event. None is called after the run has ended.
  virtual Actions hear(const Joined& event, Seconds now) = 0;
  virtual Actions hear(const Begin& event, Seconds now) = 0;
  virtual Actions hear(const Left& event, Seconds now) = 0;
  virtual Actions hear(Arrived&& event, Seconds now) = 0;
  virtual Actions hear(const Dropped& event, Seconds now) = 0;
  virtual Actions hear(const Deadline& event, Seconds now) = 0;
  virtual Actions hear(const Ready& event, Seconds now) = 0;
  virtual Actions hear(const Keyed& event, Seconds now) = 0;
  // Starts the next round, or all work that the sync mode allows now.
  virtual Actions go_on(Seconds now) = 0;

  Actions finish(bool success, std::string reason);
  // Queues a Refuse action, which refusals() returns.
  void refuse(const UpdateInfo& info, const std::string& reason);
  Actions refusals() { return std::exchange(refusals_, {}); }
  // Opens the metrics of the round after this version.
  void open_round();
  void count_update(const UpdateInfo& info, Round staleness);
  // Counts all updates of a secure sum. `info` describes them as one client with all their data.
  void count_sum(const UpdateInfo& info, std::int64_t updates, double weight);
  // Remembers the reason, to report it if the run ends without any counted update.
  void note_lost_round(const std::string& reason);
  Commit close_round(Seconds now);

  const std::unique_ptr<SyncPolicy> sync_;
  const std::uint64_t seed_;
  const Round rounds_;
  const std::int64_t cohort_size_;
  const std::int64_t min_size_;
  Server server_;
  Members members_;
  bool running_ = false;
  Round version_ = 0;
  Round model_round_ = 0;
  std::set<ClientId> stalled_;
  Progress progress_;
  RoundMetrics metrics_;
  std::int64_t updates_ = 0;  // the number of updates that count in the round

 private:
  Actions hear(const Committed& event, Seconds now);
  std::string why_none_counted() const;

  const double target_accuracy_;
  Round first_result_ = 0;  // models before this round are not fully pruned, and reach no target
  const bool conceals_;     // clients do not report their losses
  const MetricReductions reductions_;
  double loss_sum_ = 0;
  double weight_sum_ = 0;
  double staleness_sum_ = 0;
  bool finished_ = false;
  Actions refusals_;
  std::set<ClientId> weightless_;
  bool counted_ = false;  // whether any update has counted so far
  Round lost_sums_ = 0;   // rounds whose secure sum was given up
  std::string last_refusal_;
  const bool has_secret_cohorts_;  // the outcome must not reveal whether any client was sampled
  const std::string why_clients_decline_;
  std::int64_t declined_ = 0, missed_ = 0;  // requests that clients gave up; all requests without an update
};

// Returns the coordinator that implements `sync.mode`.
std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children = {});
// Returns a coordinator with these phases, which need a lockstep mode (check_round_phase()).
std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children, RoundPhases phases);
// Returns an aggregator's coordinator. `sums` follow the run's options and not its own; null: plain sums.
std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children, RoundPhases phases,
                                                           std::unique_ptr<SecureSums> sums);

}  // namespace gossamer
