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

// Thrown if the server rejects a client. ClientSession leaves settings() empty: the run's description has
// them.
class RefusedByServer : public ConfigError {
 public:
  RefusedByServer(const std::string& reason, std::vector<std::string> settings)
      : ConfigError("refused by the server: " + reason), settings_(std::move(settings)) {}
  const std::vector<std::string>& settings() const noexcept { return settings_; }

 private:
  std::vector<std::string> settings_;
};

struct SessionSettings {
  std::vector<ClientId> clients{};   // ids, or one kUnassignedClient whose id the server assigns
  std::chrono::seconds patience{0};  // timeout for a silent server
  // Connects to the server's shards, so that the transport has shard s as rank s. May be empty. With
  // server.replicas it is called on each change; a lost shard has an empty address.
  std::function<void(ClientId client, const std::vector<std::string>& addresses)> reach{};
  // Whether to use a checkpoint folder that the server names; true only within one mpirun job.
  bool takes_folders = false;
  // State taken over from a standby: the attempt number of its Hello, and the server's messages since.
  std::uint64_t attempt = first_attempt();
  std::vector<Message> heard{};
  // Callback that sees each assignment before next() returns it. May be empty.
  std::function<void(const Assignment&)> opened{};
  // The delays of devices.emulated, or null. Delayed answers are sent during later next() and called_off().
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

  // Returns the next assignment: training, or the question of a phase whose handler has no function. Not set
  // at the deadline and after the end. Invalidates the previous assignment. Throws RefusedByServer, RunEnded
  // if the server reports that the run failed, and RunError if it is silent for longer than `patience`.
  std::optional<Assignment> next(Clock::time_point deadline);
  // Returns whether this work was cancelled. Cheap enough for each step; once true it stays true.
  bool called_off(const Assignment& work);
  // Sends the update, or the answer to a phase; returns whether it was sent. Cancelled or already answered
  // work is dropped. A failure makes the client leave, except as Journey::close() says. Throws like that too.
  bool submit(const Assignment& work, Result<Update> update);
  bool reply(const Assignment& question, Result<CompressedUpdate> answer);
  // Asks for the next model under sync.pull = on_request. Call it after submit() and the training after it.
  void request_model(ClientId client);
  // Tells the server that all clients leave, which ends the session.
  void leave(const std::string& reason);
  // Ends the session like leave(), but a persistent site sends nothing, so the server awaits its restart.
  void stop(const std::string& reason);

  // Returns why the session ended; not set until the run is over or no client is left in it.
  const std::optional<std::string>& end() const noexcept { return end_; }
  // Returns whether the session ended because its last client failed or was expelled.
  bool is_out() const noexcept { return handshake_.clients().empty(); }
  // Returns the clients that are still in the run, by their server-assigned ids.
  const std::vector<ClientId>& clients() const noexcept { return handshake_.clients(); }

 private:
  enum class Work : std::uint8_t { none, open, closed, called_off };

  std::optional<Assignment> step(Clock::time_point deadline);
  void handle_welcome(const Message& message, bool is_first);
  void handle_roster(const Frame& frame);
  std::optional<Assignment> handle_model(const Parcel& models, Clock::time_point arrived);
  void handle_notice(const Message& message);
  bool deliver(ClientId client, const Result<Parcel>& answer);
  void skip(ClientId client, Round round);
  void send_answer(ClientId client, const Parcel& answer);
  void send_due_messages();
  void send_frames_to_shard(ClientId client, Rank shard);
  void leave_after_fault(ClientId client, const Fault& fault, bool comes_back);
  void send(const Frame& frame, Rank to = 0);
  void remove(ClientId client);

  ClientHost& host_;
  Transport& transport_;
  decltype(SessionSettings::reach) reach_;
  decltype(SessionSettings::opened) opened_;
  bool takes_folders_;
  bool has_logged_welcome_;  // the first welcome needs no further log line
  bool has_resumed_ = false;
  Work work_ = Work::closed;  // state of the last assignment; not `none`, so the timeout starts at next()
  Handshake handshake_;
  Mailbox mailbox_;
  ParcelAssembly models_;
  std::chrono::seconds patience_;
  std::shared_ptr<CopyRoutes> copies_;  // replaces models_ if the server's shards are replicated
  std::set<ClientId> served_;           // on_request: clients that got a model since their welcome
  std::optional<std::string> end_;
  std::shared_ptr<DeviceWaits> waits_;
};

}  // namespace gossamer
