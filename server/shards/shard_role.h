#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "comms/joining/handshake.h"
#include "comms/transport.h"
#include "core/error.h"
#include "server/driver/connections.h"

namespace gossamer {

// The process of a shard other than shard 0, with or without replicas: its registration with shard 0, which
// is rank 0 of the transport, and the connections of its clients. One thread.
class ShardRole {
 public:
  virtual ~ShardRole() = default;

  // Registers with shard 0, which tells clients that this shard is at `address`, and serves until the run is
  // over. Returns shard 0's reason. Throws RunError if shard 0 is silent for `patience`, reports a failed
  // run, or without replicas is lost. Throws ConfigError on a refusal.
  std::string run(const std::string& address, std::chrono::duration<double> patience,
                  const std::function<bool()>& stop_requested);

 protected:
  // All references must outlive this object.
  ShardRole(const Options& options, const ParameterLayout& layout, std::size_t shard, Transport& transport);

  // Called when shard 0 has welcomed this process, and waits for its address.
  virtual void registered(const std::string& address) = 0;
  virtual void first_shard_lost(const std::string& reason) = 0;
  virtual void obey(const Frame& frame) = 0;
  // Called when a client has a new connection, or has lost it.
  virtual void link(ClientId client) = 0;
  virtual void unlink(ClientId client) = 0;
  virtual void take_part(const Frame& frame) = 0;

  // Sends a frame to shard 0. Throws RunError if it cannot be sent.
  void tell(const Frame& frame);
  bool is_registered() const { return handshake_->is_welcome(id_); }
  // Returns the decoded content of a frame from shard 0. Throws RunError if it was invalid.
  template <class T>
  static T understood(Result<T> result) {
    if (!result) throw RunError("shard 0 has sent an invalid message: " + result.fault().reason);
    return std::move(result).value();
  }

  const Options& options_;
  const std::uint64_t run_id_;
  const std::size_t number_;
  const ClientId id_;
  Transport& transport_;
  Connections connections_;

 private:
  using Clock = Transport::Clock;

  void handle_received(Result<Message> received);
  void handle_first_shard(const Frame& frame);
  void admit(const Connections::Applicant& applicant);
  void handle_lost_clients(const std::vector<ClientId>& clients);

  const ParameterLayout& layout_;       // the whole model's layout
  std::optional<Handshake> handshake_;  // the registration with shard 0; set by the first run()
  std::optional<std::string> end_;
};

// Queues a frame like Transport::send(), but waits while the peer's queue is full.
Result<std::monostate> send_patiently(Transport& transport, Rank to, const Frame& frame);

}  // namespace gossamer
