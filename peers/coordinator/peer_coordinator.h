#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "comms/peer_codec.h"
#include "comms/peer_pace.h"
#include "comms/topologies/topology.h"
#include "core/checkpoint_schedule.h"
#include "core/metrics/metric_reductions.h"
#include "core/versioned_model.h"
#include "server/coordinator.h"
#include "server/members.h"

namespace gossamer {

struct SearchGoal;

// Not used: most_peer_floats() has the bound. It stays for programs that name it.
inline constexpr std::size_t kMostPeerVectors = 4;
// As the base of a peer's first model: the state behind it is not that peer's own.
inline constexpr std::uint64_t kStateOfAnotherPeer = 1;
// Whether they show more than the model: what their compression has left out so far, or, where they gossip of
// differences, what the others know of it.
bool peers_show_more(const Options& options);
// The longest state of a peer whose model is one tensor of so many floats.
std::size_t most_peer_floats(const Options& options, std::size_t floats);

// What the coordinator of peers asks its driver to do, in order; Commit and Finish as in coordinator.h.
struct Grant {
  Round round;                    // may begin
  std::vector<ClientId> present;  // to whom that is said
  std::vector<ClientId> show;     // whose state is asked for at its end
};
struct Show {
  Round round;  // lockstep: after that round; otherwise: now
  std::vector<ClientId> clients;
};
// The peer has sent something invalid. The driver tells it and the others, and calls left().
struct Expel {
  ClientId client;
  std::string reason;
};
using PeerAction = std::variant<Grant, Show, Expel, Commit, Finish>;
using PeerActions = std::vector<PeerAction>;

// The state machine of a run without a server: who is there, how far the peers may go, when a round of the
// run is over. It carries no updates: peers report what their rounds came to, and show their models where one
// is evaluated or saved. Then the model is the mean of the peers' models (of those who all have the same one,
// that one; of those who learn from each other in place of mixing, the first one's), and consensus_distance
// is their distance from the mean.
//
// PeerPace says what a round of the run is, and how far peers may be ahead of it. Deterministic; no I/O, no
// clock. Not thread-safe.
class PeerCoordinator final : public VersionedModel {
 public:
  PeerCoordinator(const Options& options, std::shared_ptr<const Parameters> initial);

  // Before work starts: the privacy budget pays for so many grants. The run ends when they are used up.
  void limit_grants(std::uint64_t grants);

  // Events. Work starts when all data.clients peers have joined; others come by rejoined().
  PeerActions joined(ClientId client, Seconds now);
  // With topology.min_peers, instead: work starts with these, after this version. If that is not the
  // checkpoint's, model() is outdated until a peer shows its own.
  PeerActions begin(const std::vector<ClientId>& peers, Round version);
  // Likewise: a peer that is not present takes part from this round on.
  PeerActions rejoined(ClientId client, Round first);
  // Likewise. If the round is open and none of its peers is present, those who are take their place, and it
  // returns true: they are to report it. A report without examples and bytes counts for no client.
  bool take_over(Round round);
  PeerActions left(ClientId client, const std::string& reason, Seconds now);
  PeerActions reported(const PeerReport& report, Seconds now);
  // With backup workers: the peer has trained this round.
  void ready(ClientId client, Round round);
  // After ready() and left(), once per round: if all but the backups are ready, returns the others.
  std::vector<ClientId> take_late();
  // A peer's model, and what else it keeps: `state` as encode_state() made it.
  PeerActions shown(const Frame& state, Seconds now);
  PeerActions committed(std::optional<double> accuracy, Seconds now);
  // In place of committed(), if the run ends with this commit for somebody else's reason.
  PeerActions end(std::string reason) { return finish(true, std::move(reason)); }
  PeerActions fail(std::string reason) { return finish(false, std::move(reason)); }
  static constexpr const char* kModelIsLost = "all peers that had the model are lost";
  // Ends the run at a round that everybody can complete.
  PeerActions stop(Seconds now);

  // Before work starts, and before each committed(): whether the rounds that follow are to end with all
  // states, for an extra checkpoint. `once` asks for none while another such round is open.
  enum class Extra { none, once, each_round };
  void gather_states(Extra extra) noexcept { extra_ = extra; }
  // How long the last round has waited for states.
  Seconds gathering_s() const noexcept { return gathering_s_; }

  bool is_running() const noexcept { return running_; }
  std::int64_t population() const noexcept { return members_.population(); }
  bool is_present(ClientId client) const { return members_.is_present(client); }
  // What a peer begins with: what it has shown before the checkpoint, or the initial model. For gossip of
  // differences without common rounds, the checkpoint's mean follows, as the reference of all edges.
  SharedFloats start_of(ClientId client) const;
  // The peer itself. With topology.min_peers another one, if the checkpoint was written in its absence.
  ClientId stand_in_for(ClientId client) const;

  Round version() const noexcept override { return version_; }
  const std::shared_ptr<const Parameters>& model() const noexcept override { return model_; }
  bool can_save() const noexcept override {
    return states_round_ == version_ && (!shows_more_ || !needs_everybody_ || has_all_states_);
  }
  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

 private:
  struct Open {
    std::map<ClientId, PeerReport> reports;
    std::map<ClientId, std::shared_ptr<FloatBuffer>> states;
    std::set<ClientId> ready;
    bool is_cancelled = false;
    std::optional<Seconds> reported_at;  // by all
  };

  bool due(Round round) const;
  bool saves(Round round) const;
  bool must_save(Round round) const;
  bool must_show(Round round) const { return round % eval_every_ == 0 || must_save(round); }
  void plan_extra(Round round);
  std::vector<ClientId> showing(Round round) const;
  std::vector<ClientId> taking_part(Round round) const;
  PeerActions start();
  PeerActions ask_for_states(const Open& open);
  PeerActions grant_up_to(Round round);
  PeerActions go_on(Seconds now);
  PeerActions close_if_ready(Seconds now);
  PeerActions close(Seconds now);
  PeerActions finish(bool success, std::string reason);
  std::optional<double> take_model();
  bool stopping_at(Round round) const;
  bool has_used_all_grants() const;
  bool asks_when_reported() const { return min_peers_ > 0 || !pace_.exchanges_together(); }

  const Options options_;
  const PeerPace pace_;
  const bool lockstep_;         // PeerPace::has_common_rounds()
  const bool needs_everybody_;  // and all have the same model
  const bool shows_more_;       // each of them: peers_show_more()
  const bool learns_;           // from each other; their models are never mixed
  const bool conceals_;         // peers say nothing of their losses
  const std::string topology_;
  const Round rounds_, eval_every_;
  const std::int64_t min_size_;
  const double target_accuracy_;
  const MetricReductions reductions_;
  const CheckpointSchedule schedule_;
  Members members_;
  bool running_ = false;
  bool finished_ = false;
  bool stopping_ = false;
  bool committing_ = false;  // until the driver says committed()
  Round version_ = 0;
  Round granted_ = 0;
  Round last_grant_;
  std::optional<Round> unpaid_;        // the first round of the run for which no grants are left
  std::map<ClientId, Round> reached_;  // unless lockstep_: the last round that each peer has reported
  std::optional<Round> forced_;        // the round at whose end a stopped run is
  std::int64_t dropped_ = 0;           // since the last commit
  std::int64_t rejected_ = 0;
  std::map<Round, Open> open_;      // lockstep: by round
  std::deque<PeerReport> reports_;  // otherwise: not yet part of a round
  std::optional<Open> closing_;     // otherwise: the round that waits for states
  std::shared_ptr<const Parameters> model_;
  std::map<ClientId, std::shared_ptr<FloatBuffer>> states_;  // at the end of states_round_
  Round states_round_ = 0;
  bool has_all_states_ = false;             // from all peers of that round
  const std::int64_t min_peers_;            // above 0: sums go on without a lost peer
  std::map<ClientId, Round> first_rounds_;  // of peers that have joined again
  std::set<ClientId> asked_;  // with asks_when_reported(): for the states of the next round to close
  const std::size_t most_floats_;
  const std::shared_ptr<const SearchGoal> goal_;  // null without a line search
  const std::size_t savers_;                      // the first peers, whose states a checkpoint has
  SearchEnd search_end_ = SearchEnd::none;        // with the last commit
  std::optional<Round> last_search_;              // the round with which the peers have ended
  Extra extra_ = Extra::none;
  std::set<Round> extra_rounds_;
  std::set<ClientId> silent_;  // an extra checkpoint was given up for want of their states
  Seconds gathering_s_ = 0;
};

}  // namespace gossamer
