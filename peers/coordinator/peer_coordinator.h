#pragma once

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "comms/topologies/topology.h"
#include "core/metrics/metric_reductions.h"
#include "core/versioned_model.h"
#include "peers/coordinator/peer_rounds.h"
#include "peers/gossip/update_scales.h"
#include "peers/peer_state.h"
#include "server/coordinator.h"

namespace gossamer {

struct SearchGoal;

// Marks, as the base of a peer's first model, that the state after the model is another peer's.
inline constexpr std::uint64_t kStateOfAnotherPeer = 1;

// The actions that the coordinator of peers returns to its driver, in order. coordinator.h has Commit and
// Finish.
struct Grant {
  Round round;                    // the round that peers may begin
  std::vector<ClientId> present;  // the receivers of the grant
  std::vector<ClientId> show;     // the peers that must send their states after that round
  bool model_suffices = false;    // of those states
};
// Asks these peers for their states: after `round` in synchronous runs, and otherwise at once.
struct Show {
  Round round;
  std::vector<ClientId> clients;
  bool model_suffices = false;
};
// The peer has sent something invalid. The driver tells it and the others, and calls left().
struct Expel {
  ClientId client;
  std::string reason;
};
using PeerAction = std::variant<Grant, Show, Expel, Commit, Finish>;
using PeerActions = std::vector<PeerAction>;

// The state machine of a run without a server: tracks the peers, grants rounds, and closes them. It carries
// no updates. Peers report each round's metrics, and send their states for evaluations and checkpoints. The
// run's model is then their mean (after an all-reduce the first peer's, with codistillation the largest's),
// and consensus_distance is their distance from the mean.
//
// PeerPace defines a round of the run, and how far peers may run ahead. Deterministic; no I/O, no clock. Not
// thread-safe.
class PeerCoordinator final : public VersionedModel {
 public:
  PeerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial);

  // Ends the run after the `grants` that the privacy budget covers. Call it before work starts.
  void limit_grants(std::uint64_t grants);

  // Events. Work starts when all data.clients peers have joined; others come by rejoined().
  PeerActions joined(ClientId client, Seconds now);
  // Starts a run of topology.min_peers with these peers, after `version`. If the checkpoint has another
  // version, model() is outdated until a peer sends its state.
  PeerActions begin(const std::vector<ClientId>& peers, Round version);
  // Lets an absent peer take part from round `first` on. Needs topology.min_peers.
  PeerActions rejoined(ClientId client, Round first);
  // With topology.min_peers: if all participants of this open round are lost, makes the present peers report
  // it instead, and returns true. A report without examples and bytes is left out of the client count.
  bool take_over(Round round);
  PeerActions left(ClientId client, const std::string& reason, Seconds now);
  PeerActions reported(const PeerReport& report, Seconds now);
  // Notes that the peer has trained this round. Only backup workers need it.
  void ready(ClientId client, Round round);
  // Returns the stragglers, once per round, if all but the backups are ready. Call it after ready() and
  // left().
  std::vector<ClientId> take_late();
  // Takes a peer's state, as encode_state() made it.
  PeerActions shown(const Frame& state, Seconds now);
  PeerActions committed(std::optional<double> accuracy, Seconds now);
  // Ends the run with this commit, for the driver's reason. Replaces committed().
  PeerActions end(std::string reason) { return finish(true, std::move(reason)); }
  PeerActions fail(std::string reason) { return finish(false, std::move(reason)); }
  static constexpr const char* kModelIsLost = "all peers that had the model are lost";
  // Ends the run at a round that everybody can complete.
  PeerActions stop(Seconds now);

  using Extra = PeerCheckpoints::Extra;
  // Plans extra checkpoints for the rounds that follow. Call it before work starts and before each
  // committed().
  void gather_states(Extra extra) noexcept { checkpoints_.set_extra_mode(extra); }
  // Returns the frame's bytes, less those that only an extra checkpoint needs.
  std::uint64_t bytes_without_extra_checkpoint(const Frame& frame) const {
    const FrameHeader& header = frame.header;
    if (header.type != FrameType::state && header.type != FrameType::show) return frame.wire_bytes();
    return checkpoints_.bytes_without_extra(frame, asks_late() ? progress_.next_round() : header.round,
                                            progress_);
  }
  // Returns whether the round just closed is due for an evaluation. A signal or an extra checkpoint also
  // brings model() up to date, but must not change when run.patience or a target ends the run.
  bool evaluates() const { return checkpoints_.budget().evaluates(version()); }
  // Returns how long the last round has waited for states.
  Seconds gathering_s() const noexcept { return gathering_s_; }

  // Returns the factor on the peer's updates, or 0 if they have none.
  double scale_of(ClientId client) const { return scales_ ? scales_->of(client) : 0; }

  bool is_running() const noexcept { return running_; }
  std::int64_t population() const noexcept { return progress_.members.population(); }
  bool is_present(ClientId client) const { return progress_.members.is_present(client); }
  // Returns a peer's first state: the one in the checkpoint, or the initial model. For gossip of
  // differences without common rounds, the checkpoint's mean follows, as the reference of all edges.
  SharedFloats start_of(ClientId client) const;
  // Returns the peer whose state `client` starts from: itself, or with topology.min_peers another peer if the
  // checkpoint lacks its state.
  ClientId stand_in_for(ClientId client) const;

  Round version() const noexcept override { return progress_.version; }
  const std::shared_ptr<const Parameters>& model() const noexcept override { return checkpoints_.model(); }
  bool can_save() const noexcept override { return checkpoints_.can_save(progress_.version); }
  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 private:
  // Returns null under async.
  SynchronousRounds* synchronous() noexcept { return std::get_if<SynchronousRounds>(&rounds_); }
  // Returns whether states are requested after a round's reports, and not with its grant.
  bool asks_late() const { return min_peers_ > 0 || !pace_.exchanges_together(); }
  std::optional<std::string> reason_to_end() const;
  PeerActions start();
  PeerActions grant_rounds();
  PeerActions advance(Seconds now);
  Commit close_round(const CollectedRound& round, Seconds now);
  PeerActions finish(bool success, std::string reason);

  const Options options_;
  const PeerPace pace_;
  const bool is_private_;
  const std::int64_t min_size_;
  const std::int64_t min_peers_;  // if above 0, all-reduces continue without a lost peer
  const double target_accuracy_;
  const MetricReductions reductions_;
  const std::shared_ptr<const SearchGoal> goal_;  // null without a line search
  std::optional<UpdateScales> scales_;
  PeerProgress progress_;
  PeerCheckpoints checkpoints_;
  std::variant<SynchronousRounds, AsynchronousRounds> rounds_;
  bool running_ = false, finished_ = false;
  bool committing_ = false;                  // from a Commit until the driver calls committed()
  std::int64_t dropped_ = 0, rejected_ = 0;  // lost peers and rejected reports since the last commit
  // The sums of all reports since then. Peers at their own pace are ahead, and so are their evaluated models.
  std::int64_t reported_samples_ = 0;
  std::uint64_t reported_up_ = 0, reported_down_ = 0;
  SearchEnd search_end_ = SearchEnd::none;  // why the last commit has ended the line search, if it has
  Seconds gathering_s_ = 0;
};

}  // namespace gossamer
