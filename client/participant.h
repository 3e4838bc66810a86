#pragma once

#include <deque>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/client.h"
#include "client/client_states.h"
#include "client/state_folder.h"
#include "comms/codec.h"
#include "comms/parcel.h"
#include "comms/transport.h"
#include "core/checkpoint_schedule.h"
#include "core/error.h"
#include "privacy/privacy_ledger.h"

namespace gossamer {

// The server does not let a client in. `settings`: KEY=VALUE, which it may take over and come back.
class RefusedByServer : public ConfigError {
 public:
  RefusedByServer(const std::string& reason, std::vector<std::string> settings)
      : ConfigError("refused by the server: " + reason), settings_(std::move(settings)) {}
  const std::vector<std::string>& settings() const noexcept { return settings_; }

 private:
  std::vector<std::string> settings_;
};

// A process's part in a federation: the clients that live in it, what they keep, and the loop that answers a
// coordinator over a transport. Used by one thread.
class Participant {
 public:
  // `options` and `data` outlive the participant. Throws ConfigError where clients that exchange on request
  // are to keep what they have in client.state_dir.
  Participant(const Options& options, const FederatedData& data);
  // The same with a model that make_federated_model() has made for them.
  Participant(const Options& options, const FederatedData& data, std::unique_ptr<Model> model);

  // Answers a model. A round that was answered already is answered with the same bytes, not trained
  // again; a coordinator that went back to its checkpoint is followed there.
  // Throws WorkCalledOff where `called_off` says so in between. With privacy.placement = client or example a
  // client does not answer beyond privacy.target_epsilon, however often it is asked: that is the
  // coordinator's fault.
  Result<Parcel> answer(const Parcel& models, std::function<bool()> called_off = {});

  // Registers `clients` (or one, if kUnassignedClient, whose id the server gives) with rank 0 and serves
  // rounds until the coordinator says that the run is over; returns its reason. Connections that break are
  // made again; after `patience` without a word from the server, and where it says that the run failed:
  // RunError. A refusal is RefusedByServer. `stop_requested` is asked between frames. Where the server has
  // several shards, `transport` has shard s as rank s, once `reach` (where there is one) has been told where
  // they are. Returns early where none of the clients is left in the run; is_out() says that.
  using Reach = std::function<void(ClientId client, const std::vector<std::string>& addresses)>;
  std::string serve(Transport& transport, std::vector<ClientId> clients, std::chrono::seconds patience,
                    const std::function<bool()>& stop_requested, const Reach& reach = {});

  // Before serve(), if the coordinator is not of this process's job: a folder that it names is not used.
  void ignore_servers_folders() noexcept { takes_folders_ = false; }

  // The hello that serve() says for this client.
  Hello hello_of(ClientId client);
  // Before serve(): that hello has been said with this attempt, and the server has answered with `messages`.
  void take_over(std::uint64_t attempt, std::vector<Message> messages);

  // sync.pull = on_request: the local training that follows the answer to this model.
  void go_on(const FrameHeader& model, std::function<bool()> called_off = {});

  // For clients in the coordinator's own process; serve() does both by itself. resume(): the run goes on from
  // `version`, and `checkpoints`, if not empty, is the coordinator's folder of them. Warns if states are
  // lost. save_states(): writes this process's file of a checkpoint into that folder.
  void resume(Round version, std::span<const ClientId> clients, const std::filesystem::path& checkpoints);
  void save_states(Round version, std::span<const ClientId> clients);

  // The client's personal layers after its last round, also in an earlier process (client.state_dir). Not set
  // if there are none.
  std::optional<FloatBuffer> personal_layers(ClientId client);
  // The number that the server has given to a client without one, or else kUnassignedClient.
  ClientId assigned_id() const noexcept { return assigned_; }

  bool is_out() const noexcept { return is_out_; }

  ClientStates& states() noexcept { return states_; }
  Model& model() noexcept { return client_.model(); }

 private:
  bool may_release(ClientId client, Round round);
  ClientState* state_of(ClientId client) { return client_.keeps_state() ? &states_.borrow(client) : nullptr; }
  bool has_answered(const FrameHeader& model) const;
  enum class Served { well, registers_again, has_left };
  Served serve_model(Transport& transport, const Parcel& models);
  void register_clients(Transport& transport, Rank shard, const std::vector<ClientId>& clients);
  void prepare_state(ClientId client, Round round, bool went_back);
  ClientState* state_to_evaluate(ClientId client, Round round);
  ClientState* with_first_layers(ClientState* state) const;
  void take_first_layers(const Frame& frame);
  void keep_before(Round round);
  Result<Message> next(Transport& transport, Transport::Clock::time_point deadline);
  bool is_over(Transport& transport, const FrameHeader& work);
  bool rewind_to(Round round);
  void look_back(ClientId client, Round round);

  const Options& options_;
  const FederatedData& data_;
  Client client_;
  ClientStates states_;
  bool saves_state_;
  bool on_request_;
  bool lockstep_;
  CheckpointSchedule schedule_;
  Round rounds_per_version_;
  // Where this process's states are saved beside the coordinator's checkpoints, if it shares a file system.
  std::optional<std::filesystem::path> checkpoint_dir_;
  Round saved_ = 0;                        // the last version that was saved there
  std::deque<Result<Message>> set_aside_;  // what came in while this process trained
  Transport::Clock::time_point last_look_{};
  bool is_out_ = false;
  bool keeps_for_return_ = false;       // states, for a coordinator that goes back
  std::uint64_t attempt_;               // to register: another one for each start and each connection
  std::map<ClientId, Parcel> answers_;  // the last one of each client
  std::set<ClientId> served_;           // on_request: clients that have been sent a model since their welcome
  ParcelAssembly models_;
  double processors_;
  std::uint64_t memory_bytes_;
  std::optional<PrivacyLedger> ledger_;  // of this process's clients, since it began
  // States to which a coordinator may go back, as checkpoints hold them: after which round they came about.
  struct Kept {
    Round until = 0;  // the round that changed them
    ByteBuffer states;
  };
  std::map<Round, Kept> kept_;
  Round trained_ = 0;  // the round after which the present ones did; in lockstep
  // In place of all that, where clients have a folder of their own.
  std::optional<StateFolder> folder_;
  std::map<ClientId, Round> looked_back_;  // the last round that a client was asked for
  std::set<ClientId> checked_;             // whose data has been compared with that of their earlier rounds
  FloatBuffer first_layers_;  // personal ones of the server's model.initial; empty: there is none
  ClientId assigned_ = kUnassignedClient;
  bool takes_folders_ = true;
};

}  // namespace gossamer
