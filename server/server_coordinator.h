#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/checkpoint.h"
#include "core/cohort_size.h"
#include "core/metrics/metric_reductions.h"
#include "core/options.h"
#include "server/coordinator.h"
#include "server/phases/round_phase.h"
#include "server/server.h"

namespace gossamer {

class SecureSums;

// A round of work that a client is at, and which version of the model it was given, versions being numbered
// from 0 in the order in which they first appear: as a checkpoint numbers them.
struct HeldWork {
  ClientId client;
  Round round;
  std::uint64_t base;
};

// The state machine of a run, or of an aggregator and its children: membership, who works on what, when
// updates become a model.
class ServerCoordinator : public Coordinator {
 public:
  // data.clients children.
  ServerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial, Children children);

  Actions handle(Event event, Seconds now) override;
  void spill_with(const Spill& spill) override { server_.spill_with(spill); }
  // Of an aggregator, after a commit or before the first round: goes on from its parent's model. In lockstep
  // the next round is the one after `version`.
  virtual void rebase(std::shared_ptr<const Parameters> model, Round version);
  // Of an aggregator with secure sums: WorkTerms::model_round of its next rounds, which their masks cover.
  void follow_round(Round model_round) noexcept { model_round_ = model_round; }
  void avoid(const std::vector<ClientId>& stalled) final { stalled_ = {stalled.begin(), stalled.end()}; }
  // The children's updates are encoded otherwise than compression.up says.
  void read_updates_with(std::unique_ptr<Compressor> codec) { server_.read_updates_with(std::move(codec)); }

  // Of a server in several shards: what it does to its range from now on, for those that hold the others
  // (Server::take_notes()).
  void take_notes() { server_.take_notes(); }
  std::vector<ShardOrder> notes() { return server_.notes(); }
  // Empty where a checkpoint has no work in it.
  virtual std::vector<HeldWork> held_work() const { return {}; }

  const Progress& progress() const noexcept override { return progress_; }
  // Rounds completed so far.
  Round version() const noexcept override { return version_; }
  const std::shared_ptr<const Parameters>& model() const noexcept override { return server_.model(); }
  const Children& children() const noexcept override { return members_.children(); }
  std::int64_t population() const noexcept override { return members_.population(); }
  bool is_present(ClientId client) const override { return members_.is_present(client); }

  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 protected:
  // Not asked once the run is over.
  virtual Actions hear(const Joined& event, Seconds now) = 0;
  virtual Actions hear(const Begin& event, Seconds now) = 0;
  virtual Actions hear(const Left& event, Seconds now) = 0;
  virtual Actions hear(Arrived&& event, Seconds now) = 0;
  virtual Actions hear(const Dropped& event, Seconds now) = 0;
  virtual Actions hear(const Deadline& event, Seconds now) = 0;
  virtual Actions hear(const Ready& event, Seconds now) = 0;
  virtual Actions hear(const Keyed& event, Seconds now) = 0;
  // The next round, or as far as the workers can go now.
  virtual Actions go_on(Seconds now) = 0;

  Actions finish(bool success, std::string reason);
  // Notes it down for refusals(), which goes with the next actions.
  void refuse(const UpdateInfo& info, const std::string& reason);
  Actions refusals() { return std::exchange(refusals_, {}); }
  // Opens the metrics of the round after this version.
  void open_round();
  void count_update(const UpdateInfo& info, Round staleness);
  // All updates of a secure sum; `info` is that of one client with all their data.
  void count_sum(const UpdateInfo& info, std::int64_t updates, double weight);
  // For the end of a run in which no update has counted.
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
  std::int64_t updates_ = 0;  // that count in the round

 private:
  Actions hear(const Committed& event, Seconds now);

  const double target_accuracy_;
  Round first_result_ = 0;  // earlier models are not pruned in full, and reach no target
  const bool conceals_;     // clients say nothing of their losses
  const MetricReductions reductions_;
  double loss_sum_ = 0;
  double weight_sum_ = 0;
  double staleness_sum_ = 0;
  bool finished_ = false;
  Actions refusals_;
  bool counted_ = false;  // any update at all
  Round lost_sums_ = 0;   // rounds whose secure sum was given up
  std::string last_refusal_;
};

// The coordinator of this `sync.mode`.
std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children = {});
// Phases need a mode in lockstep (check_round_phase()).
std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children, RoundPhases phases);
// The same for an aggregator, whose `sums` follow the run's options and not its own. Null: plain sums.
std::unique_ptr<ServerCoordinator> make_server_coordinator(const Options& options,
                                                           std::shared_ptr<const Parameters> initial,
                                                           Children children, RoundPhases phases,
                                                           std::unique_ptr<SecureSums> sums);

}  // namespace gossamer
