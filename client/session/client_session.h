#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/session/client_host.h"
#include "client/session/mailbox.h"
#include "comms/joining/handshake.h"
#include "core/error.h"

namespace gossamer {

class CopyRoutes;
class DeviceWaits;

// The server does not let a client in. A session gives no `settings`: they are in the run's description.
class RefusedByServer : public ConfigError {
 public:
  RefusedByServer(const std::string& reason, std::vector<std::string> settings)
      : ConfigError("refused by the server: " + reason), settings_(std::move(settings)) {}
  const std::vector<std::string>& settings() const noexcept { return settings_; }

 private:
  std::vector<std::string> settings_;
};

struct SessionSettings {
  std::vector<ClientId> clients{};   // or one kUnassignedClient, whose id the server gives
  std::chrono::seconds patience{0};  // without a word from the server
  // Told the addresses of a server's shards; afterwards the transport has shard s as rank s. May be empty.
  // With server.replicas it is told each change; a lost shard has no address.
  std::function<void(ClientId client, const std::vector<std::string>& addresses)> reach{};
  // Whether a folder of checkpoints that the server names is used: only within one job of mpirun.
  bool takes_folders = false;
  // After a standby: the attempt of the hello that has been said, and the server's messages since.
  std::uint64_t attempt = first_attempt();
  std::vector<Message> heard{};
  // Sees each assignment before the caller does. May be empty.
  std::function<void(const Assignment&)> opened{};
  // With devices.emulated. Answers then leave during later calls of next() and called_off().
  std::shared_ptr<DeviceWaits> waits{};
};

// The conversation of a host's clients with a server, stepped by the caller:
//
//   while (!session.end()) {
//     if (const auto work = session.next(Clock::now() + kPollInterval)) session.submit(*work, train(*work));
//   }
//
// It registers, reconnects, repeats answers and runs the handlers of phases. The caller may take any time
// between calls; heartbeats are the transport's. For the final model, pass a ModelInbox as the transport.
// Used by the transport's thread.
class ClientSession {
 public:
  using Clock = Transport::Clock;

  // `host` and `transport` outlive the session.
  ClientSession(ClientHost& host, Transport& transport, SessionSettings settings);

  // The next work: to train, or the question of a phase whose handler has no function. Not set at the
  // deadline and after the end. An earlier assignment is void from here on. Throws RefusedByServer, RunEnded
  // if the server says that the run failed, and RunError once patience is over.
  std::optional<Assignment> next(Clock::time_point deadline);
  // Whether nobody waits for this work any more. Cheap enough for each step; once true it stays so.
  bool called_off(const Assignment& work);
  // Sends the update, or the answer to a phase; returns whether it was sent. Work that was called off, or
  // answered before, is dropped. With a failure the client leaves the run, but see Journey::close(), also for
  // what is thrown.
  bool submit(const Assignment& work, Result<Update> update);
  bool reply(const Assignment& question, Result<CompressedUpdate> answer);
  // sync.pull = on_request: asks for the next model, after submit() and the training that follows it.
  void request_model(ClientId client);
  // Tells the server that all clients leave, which ends the session.
  void leave(const std::string& reason);
  // Likewise. But a site that stays says nothing, so that the server waits for its restart.
  void stop(const std::string& reason);

  // The reason, once the run is over or no client is left in it.
  const std::optional<std::string>& end() const noexcept { return end_; }
  // Whether it ended because the last client failed or was thrown out.
  bool is_out() const noexcept { return handshake_.clients().empty(); }
  // Those in the run, with the id that the server has given.
  const std::vector<ClientId>& clients() const noexcept { return handshake_.clients(); }

 private:
  enum class Work : std::uint8_t { none, open, closed, called_off };

  std::optional<Assignment> step(Clock::time_point deadline);
  void take_welcome(const Message& message, bool is_first);
  void take_roster(const Frame& frame);
  std::optional<Assignment> take_model(const Parcel& models, Clock::time_point arrived);
  void take_notice(const Message& message);
  bool deliver(ClientId client, const Result<Parcel>& answer);
  void skip(ClientId client, Round round);
  void send_answer(ClientId client, const Parcel& answer);
  void send_due();
  void send_parts(ClientId client, Rank shard);
  void give_up(ClientId client, const Fault& fault, bool comes_back);
  void send(const Frame& frame, Rank to = 0);
  void remove(ClientId client);

  ClientHost& host_;
  Transport& transport_;
  decltype(SessionSettings::reach) reach_;
  decltype(SessionSettings::opened) opened_;
  bool takes_folders_;
  bool has_greeted_;  // in the log
  bool has_resumed_ = false;
  Work work_ = Work::closed;  // the last assignment; not none, so that patience begins with the first next()
  Handshake handshake_;
  Mailbox mailbox_;
  ParcelAssembly models_;
  std::chrono::seconds patience_;
  std::shared_ptr<CopyRoutes> copies_;  // in place of models_, if the server's ranges have copies
  std::set<ClientId> served_;           // on_request: clients that have been sent a model since their welcome
  std::optional<std::string> end_;
  std::shared_ptr<DeviceWaits> waits_;
};

}  // namespace gossamer
