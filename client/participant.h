#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "client/client.h"
#include "client/session/client_session.h"

namespace gossamer {

// `options` and `data` outlive the result.
HostedData hosted_data(const Options& options, const FederatedData& data);

// A process's part in a federation with built-in models and data: a Client in a ClientHost, and the loop over
// a ClientSession. Used by one thread.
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

  // Before serve(), if the coordinator is not of this process's job: a folder that it names is not used, and
  // see Replica::is_site.
  void act_as_site() noexcept {
    settings_.takes_folders = false;
    client_->replica().is_site = true;
  }

  // Before serve(): SessionSettings::opened.
  void watch_work(std::function<void(const Assignment&)> opened) { settings_.opened = std::move(opened); }

  // Before serve(): SessionSettings::waits.
  void wait_like(std::shared_ptr<DeviceWaits> waits) { settings_.waits = std::move(waits); }
  // As ClientHost's, for a caller of answer() that holds the answers back itself.
  void keep_earlier_states() { host_.keep_earlier_states(); }
  void take_back(ClientId client, Round round) { host_.take_back(client, round); }

  // The hello that serve() says for this client.
  Hello hello_of(ClientId client) { return host_.hello_of(client); }
  // Before serve(): that hello has been said with this attempt, and the server has answered with `messages`.
  void take_over(std::uint64_t attempt, std::vector<Message> messages);

  // sync.pull = on_request: the local training that follows the answer to this model.
  void go_on(const FrameHeader& model, std::function<bool()> called_off = {});

  // For clients in the coordinator's own process; serve() does both by itself. resume(): the run goes on from
  // `version`, and `checkpoints`, if not empty, is the coordinator's folder of them. Warns if states are
  // lost. save_states(): writes this process's file of a checkpoint into that folder.
  void resume(Round version, std::span<const ClientId> clients, const std::filesystem::path& checkpoints) {
    host_.states().resume(version, clients, checkpoints);
  }
  void save_states(Round version, std::span<const ClientId> clients) {
    host_.states().save(version, clients);
  }

  // The client's personal layers after its last round, also in an earlier process (client.state_dir). Not set
  // if there are none.
  std::optional<FloatBuffer> personal_layers(ClientId client);
  // The number that the server has given to a client without one, or else kUnassignedClient.
  ClientId assigned_id() const noexcept { return assigned_; }

  bool is_out() const noexcept { return is_out_; }

  ClientStates& states() noexcept { return host_.states().all(); }
  Model& model() noexcept { return client_->model(); }

 private:
  std::unique_ptr<Client> client_;  // stays in place, since the host refers to its journey
  ClientHost host_;
  SessionSettings settings_{.takes_folders = true};
  ClientId assigned_ = kUnassignedClient;
  bool is_out_ = false;
};

}  // namespace gossamer
