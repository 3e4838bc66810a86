#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "comms/peer_codec.h"
#include "comms/peer_pace.h"
#include "comms/topologies/topology.h"
#include "peers/elastic/repeatable_mean.h"
#include "peers/gossip/edge_references.h"
#include "peers/gossip/gaia_centre.h"
#include "peers/gossip/public_copies.h"
#include "peers/means/compressed_mean.h"
#include "peers/peer_model.h"
#include "peers/stale_rounds.h"

namespace gossamer {

class PeerSearch;

// The rules of a peer: when it trains, what it exchanges with others, how that changes its model, and what
// the recorder hears of it. A state machine for all peers of one process: events go in, actions come out. Its
// drivers are PeerProcess, over a network, and PeerSimulation, in virtual time. Deterministic; no I/O, no
// clock. Not thread-safe.
class PeerProtocol {
 public:
  // The peer trains this model; trained() or failed() follows.
  struct Train {
    ClientId client;
    Round round;
    SharedFloats model;
    std::vector<FloatBuffer>* state;        // of its trainer; null if that is stateless
    std::vector<Compressed> teachers{};     // the neighbours' models that it learns from
    std::function<bool(double)> is_late{};  // for the driver to set: TrainTask::is_late
    Round model_round = 0;                  // TrainTask::model_round
  };
  // From one peer to another, which may live in the same process: arrived() there.
  struct Send {
    FrameType type;
    PeerShare share;
  };
  // The sum of this vector over all peers; summed() follows. The collective may use the vector until then.
  struct Sum {
    ClientId client;
    std::span<float> vector;
    CompressedMean* mean;  // exchanges the messages of compressed updates; null if floats are summed
    // With repeatable_mean(), instead: the vector is the update and 1, and summed() expects the mean there.
    float weight = 0;
    MessageContext context{};
  };
  struct Tell {
    Frame frame;  // for the recorder
  };
  // The peer cannot go on. It is no longer part of this object.
  struct Leave {
    ClientId client;
    std::string reason;
  };
  struct Warn {
    std::string text;
  };
  using Action = std::variant<Train, Send, Sum, Tell, Leave, Warn>;
  using Actions = std::vector<Action>;

  // For these clients. `exchanges_gradients`: peers sum while they train (AlgorithmTraits).
  PeerProtocol(const Options& options, const ParameterLayout& layout, std::span<const ClientId> clients,
               bool exchanges_gradients);

  // Events. A frame of the recorder: a model, a grant, a show, a cancel, a loss or a rejection. Others are
  // ignored.
  Actions heard(const Frame& frame);
  Actions lost(ClientId client);
  // `exchanged`: while it trained. `line_is_free`: its last model has left; GoSGD sends no other before.
  Actions trained(ClientId client, PrivateUpdate update, ExchangeBytes exchanged = {},
                  bool line_is_free = true);
  // Before trained(): it was late, and has left out steps.
  void stopped_early(ClientId client);
  Actions failed(ClientId client, const std::string& reason);
  // The same, unless it has only overflowed at a trial point of a line search.
  Actions failed(ClientId client, const Fault& fault);
  Actions summed(ClientId client, ExchangeBytes exchanged);
  Actions arrived(FrameType type, PeerShare share);

  // Whether all rounds that were granted are complete.
  bool is_idle() const;
  // Without common rounds: whether the last models have been shown. Peers then only answer others.
  bool is_done() const noexcept { return is_done_; }
  bool has_completed_run() const;
  bool is_lost(ClientId client) const { return lost_.contains(client); }
  // With backup workers: whether the others wait for this round, which is to end before its next step.
  bool is_late(ClientId client, Round round) const { return round <= peers_.at(client).cancelled; }
  const PeerModel& model_of(ClientId client) const { return peers_.at(client).model; }

  // For topology.min_peers, with which a model from the recorder also replaces a peer's own, and the options
  // and the layout must outlive this object. The trainer's state, and the mean if updates are compressed.
  std::vector<FloatBuffer>& state_of(ClientId client) { return peers_.at(client).state; }
  RepeatableMean* repeatable_mean(ClientId client) const { return peers_.at(client).repeatable_mean.get(); }

 private:
  struct Peer {
    PeerModel model;
    std::vector<FloatBuffer> state;                   // of its trainer
    std::unique_ptr<CompressedMean> mean;             // if compressed updates are summed
    std::unique_ptr<RepeatableMean> repeatable_mean;  // instead, if the peers change
    std::optional<GaiaCentre> centre;
    std::optional<StaleRounds> stale;  // if it trains ahead of its sums
    // With these: the trainer's state after each round whose sum is open, and last the one that it works on.
    std::deque<std::vector<FloatBuffer>> later_states;
    std::optional<EdgeReferences> references;  // if it gossips differences without common rounds
    Compressed asked;                          // with these: what it has sent to waits_for
    // If it trains from what it shares with its neighbours: its private model less that one. Otherwise empty.
    FloatBuffer residual;
    FloatBuffer sums;
    Round completed = 0;
    Round granted = 0;
    Round cancelled = 0;
    Round recorded = 0;             // the recorder's version, as far as its grants tell
    std::set<Round> shown;          // rounds at whose end its state is asked for
    bool is_here = false;           // has a model
    bool is_at_work = false;        // if it trains ahead: at a sum
    UpdateInfo info;                // of the round under way, once trained
    ExchangeBytes bytes;            // of gossip or a line search, since the last report
    std::vector<MixingWeight> row;  // lockstep gossip: of the round under way
    SharedFloats own;               // the model that its neighbours are sent
    bool waits_for_models = false;  // lockstep gossip: of its neighbours
    FloatBuffer update;             // with overlap: not yet part of the model
    std::map<Round, std::map<ClientId, Compressed>> arrived;
    std::optional<ClientId> waits_for;        // asynchronous pairwise gossip: for the answer
    std::map<ClientId, Compressed> teachers;  // asynchronous codistillation: the newest models
    // Asynchronous gossip: the batch-norm statistics that the update or the answer under way is a difference
    // to. Added to others, which neighbours have mixed in since, it could make a variance negative.
    FloatBuffer statistics;
    std::uint32_t mixes = 0;  // asynchronous gossip: since its training began
    PeerNote training;        // for the next report
  };

  Actions take_actions() { return std::exchange(actions_, {}); }
  // If the peer's numbers cannot be compressed, since they are not finite, it leaves.
  void attempt(ClientId client, const std::function<void()>& step);
  void leave(ClientId client, const std::string& reason);
  void begin(ClientId client, const Frame& model);
  Result<std::monostate> restore(ClientId client, const Frame& model, FloatBuffer& values);
  void go_on(ClientId client);
  void go_ahead(ClientId client);
  void begin_rounds();
  void begin_training(ClientId client, const std::map<ClientId, Compressed>& teachers = {});
  void begin_sum(ClientId client, std::span<const float> update);
  void sum_for_search(ClientId client, FloatBuffer term);
  void search_on(ClientId client, ExchangeBytes exchanged);
  bool has_ended_search() const;
  void complete(ClientId client, ExchangeBytes exchanged = {});
  std::vector<std::span<const float>> kept_by(ClientId client) const;
  void show(ClientId client);

  // peer_gossip.cpp
  void hold_copies(ClientId client, Round round);
  void share_model(ClientId client);
  void publish(ClientId client, FloatBuffer update);
  void use_models(ClientId client);
  void mix(ClientId client, const std::map<ClientId, Compressed>& arrived);
  std::size_t approach_copies(Peer& peer, Rank self, const std::map<ClientId, Compressed>& arrived);
  static PeerModel private_model(const Peer& peer);
  void train_from(Peer& peer, FloatBuffer shared) const;
  Result<std::monostate> exchange_differences(ClientId client, ClientId other, const Compressed& own,
                                              const Compressed& theirs);
  void note_statistics(Peer& peer) const;
  void talk(ClientId client, bool line_is_free);
  void take(FrameType type, PeerShare share);
  void take_copy(const PeerShare& share);
  void take_at_once(FrameType type, const PeerShare& share);
  void take_answer(const PeerShare& share);
  void answer(const PeerShare& share);
  Compressed encoded(SharedFloats values, ClientId from, ClientId to, Round round) const;
  void send(FrameType type, PeerShare share);
  void drop(const PeerShare& share, const std::string& reason);

  const std::uint64_t run_id_, seed_;
  const std::size_t floats_, trained_floats_, frozen_floats_, optimizer_floats_;
  const std::int64_t population_;
  const Round rounds_;
  const PeerPace pace_;
  const bool lockstep_;  // all take part in one exchange per round
  const bool uniform_weights_, exchanges_gradients_, keeps_state_, survives_, is_private_;
  const bool follows_recorder_;  // in its schedule, since its own rounds say nothing of the run's
  std::unique_ptr<Topology> topology_;
  std::unique_ptr<GossipPlan> plan_;    // null: peers sum
  const bool overlaps_;                 // gossip, with training
  const bool learns_;                   // codistillation: models are not mixed
  const Round first_lesson_;            // of it
  std::size_t statistics_ = 0;          // floats at the end of the model; 0 if no update is stale
  std::unique_ptr<Compressor> down_;    // of gossip
  std::optional<PublicCopies> copies_;  // if gossip sends differences in lockstep
  bool has_references_ = false;         // if it does so otherwise
  std::shared_ptr<PeerSearch> search_;  // of lbfgs and conjugate_gradient
  std::map<ClientId, Peer> peers_;
  std::vector<std::map<ClientId, Peer>::node_type> gone_;  // a collective may still use their vectors
  std::set<ClientId> ready_;                               // to begin a round
  std::set<ClientId> lost_;
  std::deque<std::pair<FrameType, PeerShare>> early_;  // for peers that have no model yet
  bool is_done_ = false;
  Actions actions_;
};

// The bytes of a share, as bytes_up and bytes_down count them.
inline std::size_t wire_bytes(const Compressed& content) noexcept {
  return kFrameHeaderBytes + content.payload.size();
}

}  // namespace gossamer
