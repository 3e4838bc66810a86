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

#include "client/trainers/training_state.h"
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

// The rules of a peer: when it trains, what it exchanges with others, how that changes its model, and what it
// reports to the recorder. A state machine for all peers of one process: events go in, actions come out. Its
// drivers are PeerProcess, over a network, and PeerLoop, in virtual time. Deterministic; no I/O, no
// clock. Not thread-safe.
class PeerProtocol {
 public:
  // Asks the driver to train this model for a peer, and then to call trained() or failed().
  struct Train {
    ClientId client;
    Round round;
    SharedFloats model;
    TrainingState* state;                   // the trainer's state; null if the trainer is stateless
    std::vector<Compressed> teachers{};     // the neighbours' models, for codistillation
    std::function<bool(double)> is_late{};  // for the driver to set: TrainTask::is_late
    Round model_round = 0;                  // TrainTask::model_round
  };
  // Asks the driver to deliver a message to another peer's arrived(), possibly in the same process.
  struct Send {
    FrameType type;
    PeerShare share;
  };
  // Asks the driver to all-reduce this vector, and then to call summed(). The vector stays valid until then.
  struct Sum {
    ClientId client;
    std::span<float> vector;
    CompressedMean* mean;  // exchanges the messages of compressed updates; null if floats are summed
    // The update's weight, for a driver that uses repeatable_mean(). `vector` then holds the update and a 1,
    // and receives the mean.
    float weight = 0;
    MessageContext context{};
  };
  struct Tell {
    Frame frame;  // a frame to send to the recorder
  };
  // Reports that a peer cannot continue, and was removed from this object.
  struct Leave {
    ClientId client;
    std::string reason;
  };
  struct Warn {
    std::string text;
  };
  using Action = std::variant<Train, Send, Sum, Tell, Leave, Warn>;
  using Actions = std::vector<Action>;

  // Runs the peers `clients`. `exchanges_gradients`: they all-reduce while they train (AlgorithmTraits).
  PeerProtocol(const Options& options, const ParameterLayout& layout, std::span<const ClientId> clients,
               bool exchanges_gradients);

  // Handles a frame from the recorder: a model, a grant, a show, a cancel, a loss or a rejection. Ignores
  // other frames.
  Actions heard(const Frame& frame);
  Actions lost(ClientId client);
  // Takes a peer's update. `exchanged` is its traffic during training. `line_is_free` is true once its last
  // model has been sent; GoSGD sends no other before.
  Actions trained(ClientId client, PrivateUpdate update, ExchangeBytes exchanged = {},
                  bool line_is_free = true);
  // Notes that a peer skipped steps as a straggler. Call before trained().
  void stopped_early(ClientId client);
  Actions failed(ClientId client, const std::string& reason);
  // Removes a peer whose training failed, unless it only overflowed at a trial point of a line search.
  Actions failed(ClientId client, const Fault& fault);
  Actions summed(ClientId client, ExchangeBytes exchanged);
  Actions arrived(FrameType type, PeerShare share);

  // Returns whether all granted rounds are complete.
  bool is_idle() const;
  // Returns whether asynchronous peers have sent the recorder their last models, and now only answer others.
  bool is_done() const noexcept { return is_done_; }
  bool has_completed_run() const;
  bool is_lost(ClientId client) const { return lost_.contains(client); }
  // Returns whether the peer is a straggler among backup workers, and must take no more steps this round.
  bool is_late(ClientId client, Round round) const { return round <= peers_.at(client).cancelled; }
  const PeerModel& model_of(ClientId client) const { return peers_.at(client).model; }

  // Return the trainer's state, and the mean if updates are compressed, for topology.min_peers. With that
  // setting the recorder's model also replaces a peer's, and options and layout must outlive this object.
  TrainingState& state_of(ClientId client) { return peers_.at(client).state; }
  RepeatableMean* repeatable_mean(ClientId client) const { return peers_.at(client).repeatable_mean.get(); }

 private:
  struct Peer {
    PeerModel model;
    TrainingState state;                              // the trainer's state
    std::unique_ptr<CompressedMean> mean;             // set if compressed updates are summed
    std::unique_ptr<RepeatableMean> repeatable_mean;  // replaces `mean` if the group can change
    std::optional<GaiaCentre> centre;
    std::optional<StaleRounds> stale;  // set if the peer trains ahead of its all-reduces
    // With `stale`: the trainer's state after each round that is not yet summed, followed by its current
    // state.
    std::deque<TrainingState> later_states;
    std::optional<EdgeReferences> references;  // set for asynchronous gossip of differences
    Compressed asked;                          // with `references`: the message that awaits its answer
    // The peer's private model minus the shared model, if it trains from the shared one. Otherwise empty.
    FloatBuffer residual;
    FloatBuffer sums;
    Round completed = 0;
    Round granted = 0;
    Round cancelled = 0;
    Round recorded = 0;             // the recorder's version, as far as its grants tell
    std::map<Round, bool> shown;    // rounds after which the recorder wants the model, and whether all state
    std::map<Round, float> scales;  // the factor on its updates, from each of these rounds on
    bool has_model = false;
    bool is_at_work = false;        // in a round; if the peer trains ahead, in an all-reduce
    UpdateInfo info;                // describes the current round's update, once trained
    ExchangeBytes bytes;            // traffic of gossip or a line search since the last report
    std::vector<MixingWeight> row;  // lockstep gossip: the current round's mixing weights
    SharedFloats own;               // the model that its neighbours are sent
    bool waits_for_models = false;  // lockstep gossip: the neighbours' models are awaited
    FloatBuffer update;             // with overlap: the update that is not yet added to the model
    std::map<Round, std::map<ClientId, Compressed>> arrived;
    std::optional<ClientId> waits_for;        // asynchronous pairwise gossip: the peer whose answer is due
    std::map<ClientId, Compressed> teachers;  // asynchronous codistillation: the newest models
    // Asynchronous gossip: the batch-norm statistics from which the pending update or answer was computed.
    // Adding that difference to newer, already mixed statistics could make a variance negative.
    FloatBuffer statistics;
    std::uint32_t mixes = 0;  // asynchronous gossip: messages mixed in since training began
    PeerNote training;        // staleness and skipped steps, for the next report
  };

  Actions take_actions() { return std::exchange(actions_, {}); }
  // Runs `step`, and removes the peer if its values are not finite and so cannot be compressed.
  void run_or_remove_peer(ClientId client, const std::function<void()>& step);
  void leave(ClientId client, const std::string& reason);
  void begin_peer(ClientId client, const Frame& model);
  Result<std::monostate> restore(ClientId client, const Frame& model, FloatBuffer& values);
  void start_round_if_granted(ClientId client);
  void advance_stale_rounds(ClientId client);
  void begin_rounds();
  void begin_training(ClientId client, const std::map<ClientId, Compressed>& teachers = {});
  void begin_sum(ClientId client, std::span<const float> update);
  void sum_for_search(ClientId client, FloatBuffer term);
  void continue_search(ClientId client, ExchangeBytes exchanged);
  bool has_ended_search() const;
  void complete_round(ClientId client, ExchangeBytes exchanged = {});
  void report_state(ClientId client, bool is_whole);

  // Gossip, in peer_gossip.cpp.
  void init_public_copies(ClientId client, Round round);
  void scale_update(Peer& peer, std::span<float> update) const;
  void share_model(ClientId client);
  void publish_update(ClientId client, FloatBuffer update);
  void mix_arrived_models(ClientId client);
  void mix(ClientId client, const std::map<ClientId, Compressed>& arrived);
  std::size_t approach_copies(Peer& peer, Rank self, const std::map<ClientId, Compressed>& arrived);
  static PeerModel private_model(const Peer& peer);
  void train_from(Peer& peer, FloatBuffer shared) const;
  Result<std::monostate> exchange_differences(ClientId client, ClientId other, const Compressed& own,
                                              const Compressed& theirs);
  void note_statistics(Peer& peer) const;
  void gossip_with_partner(ClientId client, bool line_is_free);
  void handle_share(FrameType type, PeerShare share);
  void handle_copy(const PeerShare& share);
  void handle_async_message(FrameType type, const PeerShare& share);
  void handle_answer(const PeerShare& share);
  void answer_share(const PeerShare& share);
  Compressed encode_values(SharedFloats values, ClientId from, ClientId to, Round round) const;
  void send(FrameType type, PeerShare share);
  void drop_share(const PeerShare& share, const std::string& reason);

  const std::uint64_t run_id_, seed_;
  const std::size_t floats_, trained_floats_, frozen_floats_;
  const std::int64_t population_;
  const Round rounds_;
  const PeerPace pace_;
  const bool lockstep_;  // all peers take part in one exchange per round
  const bool uniform_weights_, exchanges_gradients_, keeps_state_, is_elastic_, is_private_;
  const bool follows_recorder_;  // the learning rate schedule follows the recorder's round, not the peer's
  std::unique_ptr<Topology> topology_;
  std::unique_ptr<GossipPlan> plan_;  // null if peers all-reduce
  const bool overlaps_;               // gossip overlaps with training
  const bool is_codistillation_;      // models are then not mixed
  const Round first_distillation_round_;
  std::size_t statistics_ = 0;          // batch-norm floats at the model's end; 0 if no update is stale
  std::unique_ptr<Compressor> down_;    // compresses gossip messages
  std::optional<PublicCopies> copies_;  // set if gossip sends differences in lockstep
  bool has_references_ = false;         // gossip sends differences asynchronously
  std::shared_ptr<PeerSearch> search_;  // the line search of lbfgs and conjugate_gradient
  std::map<ClientId, Peer> peers_;
  // Peers that have left, kept alive because the driver may still use their vectors.
  std::vector<std::map<ClientId, Peer>::node_type> removed_peers_;
  std::set<ClientId> ready_;  // peers that are ready to begin a round
  std::set<ClientId> lost_;
  std::deque<std::pair<FrameType, PeerShare>> early_messages_;  // for peers that have no model yet
  bool is_done_ = false;
  Actions actions_;
};

// Returns a message's size with its frame header, as bytes_up and bytes_down count it.
inline std::size_t wire_bytes(const Compressed& content) noexcept {
  return kFrameHeaderBytes + content.payload.size();
}

}  // namespace gossamer
