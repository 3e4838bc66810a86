#pragma once

#include <set>

#include "comms/peer_pace.h"
#include "core/checkpoint_schedule.h"
#include "core/cohort/client_sizes.h"
#include "core/versioned_model.h"
#include "peers/coordinator/evaluation_budget.h"
#include "peers/coordinator/peer_progress.h"

namespace gossamer {

// The peers' states, for evaluations and checkpoints: decides which rounds need them and from whom, derives
// the run's model from them, and saves and restores them.
class PeerCheckpoints {
 public:
  // How often all peers' states are gathered for an unscheduled checkpoint. With `once`, at most one open
  // round does so.
  enum class Extra { none, once, each_round };

  // `lead` is that of EvaluationBudget.
  PeerCheckpoints(const Options& options, std::shared_ptr<const Parameters> initial, Round lead);

  EvaluationBudget& budget() noexcept { return budget_; }
  const EvaluationBudget& budget() const noexcept { return budget_; }

  void set_extra_mode(Extra extra) noexcept { extra_ = extra; }
  // Makes `round` end with an extra checkpoint, if set_extra_mode() asks for one.
  void plan_extra_checkpoint(Round round, const PeerProgress& progress);
  // Cancels the extra checkpoints, and plans none until these peers have sent their states.
  void cancel_extra_checkpoints(const std::vector<ClientId>& overdue);
  // Returns whether this peer's state was requested for a cancelled checkpoint.
  bool take_cancelled_request(ClientId client) { return overdue_.erase(client) > 0; }

  // Returns whether the round needs states for an evaluation, a scheduled checkpoint or the run's end.
  bool requires_states(Round round, const PeerProgress& progress) const {
    return budget_.evaluates(round) || must_save_checkpoint(round, progress);
  }
  bool needs_states(Round round, const PeerProgress& progress) const {
    return requires_states(round, progress) || extra_rounds_.contains(round);
  }
  // Returns the peers whose states are needed: all, or one if all have the same model and nothing else is
  // saved.
  std::vector<ClientId> state_senders(Round round, const PeerProgress& progress) const;
  // Returns whether the peers may leave out what follows their models, since the round is not saved.
  bool model_suffices(Round round, const PeerProgress& progress) const {
    return has_own_state_ && !saves(round, progress);
  }
  // Returns the peers whose states the round still waits for.
  std::vector<ClientId> missing_states(Round round, const CollectedRound& collected,
                                       const PeerProgress& progress) const;
  // Returns the bytes that a state of `round`, or a request for it, would have without extra checkpoints.
  std::uint64_t bytes_without_extra(const Frame& frame, Round round, const PeerProgress& progress) const;
  std::vector<ClientId> state_senders_if_due(Round round, const PeerProgress& progress) const {
    return needs_states(round, progress) ? state_senders(round, progress) : std::vector<ClientId>{};
  }

  void note_size(ClientId peer, double examples) {
    if (sizes_) sizes_->note(peer, examples);
  }
  Result<std::shared_ptr<FloatBuffer>> decode(const Frame& state) const;
  // Keeps the states of the round that has just closed, and derives model(). Returns the peers' root mean
  // square distance from their mean, unless they share one model.
  std::optional<double> keep_states(const PeerStates& states, const PeerProgress& progress);

  bool peers_share_model() const noexcept { return share_model_; }
  const std::shared_ptr<const Parameters>& model() const noexcept { return model_; }
  const PeerStates& states() const noexcept { return states_; }
  bool can_save(Round version) const noexcept {
    return states_round_ == version && (!has_own_state_ || has_all_states_);
  }
  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader, const Options& options, Round version);

 private:
  bool must_save_checkpoint(Round round, const PeerProgress& progress) const {
    return progress.is_final_round(round) || (follows_schedule_ && schedule_.due(round));
  }
  bool saves(Round round, const PeerProgress& progress) const {
    return must_save_checkpoint(round, progress) || extra_rounds_.contains(round);
  }
  std::optional<double> derive_model_from_states();

  const bool share_model_;    // an all-reduce leaves all peers with the same model
  const bool has_own_state_;  // a peer's state has more than its model
  const bool codistils_;      // peers learn from each other's outputs, and never mix their models
  const bool has_search_;
  const std::size_t most_floats_;  // the most floats in one peer's state
  const std::size_t savers_;       // a checkpoint has the states of this many peers, from peer 0 on
  const CheckpointSchedule schedule_;
  const bool
      follows_schedule_;  // otherwise states are gathered by time, since they may take longer than rounds
  std::optional<ClientSizes> sizes_;  // set if the largest peer's model stands for all
  std::shared_ptr<const Parameters> model_;
  EvaluationBudget budget_;
  PeerStates states_;  // from the end of states_round_
  Round states_round_ = 0;
  bool has_all_states_ = false;
  Extra extra_ = Extra::none;
  std::set<Round> extra_rounds_;
  std::set<ClientId> overdue_;
};

}  // namespace gossamer
