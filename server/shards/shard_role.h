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

// The process of a further shard, with or without copies: its registration with shard 0, which is rank 0 of
// the transport, and the connections of its clients. One thread.
class ShardRole {
 public:
  virtual ~ShardRole() = default;

  // Registers with shard 0, which tells clients that this shard is at `address`, and serves until shard 0
  // says that the run is over; returns its reason. RunError if shard 0 is silent for `patience`, or says that
  // the run failed; without copies also if it is lost. ConfigError on a refusal.
  std::string run(const std::string& address, std::chrono::duration<double> patience,
                  const std::function<bool()>& stop_requested);

 protected:
  // All references outlive it.
  ShardRole(const Options& options, const ParameterLayout& layout, std::size_t shard, Transport& transport);

  // Shard 0 has welcomed this process, and waits for its address.
  virtual void registered(const std::string& address) = 0;
  virtual void first_shard_lost(const std::string& reason) = 0;
  virtual void obey(const Frame& frame) = 0;
  // The client has a new connection, or has lost it.
  virtual void link(ClientId client) = 0;
  virtual void unlink(ClientId client) = 0;
  virtual void take_part(const Frame& frame) = 0;

  // To shard 0. Throws RunError if the frame cannot be sent.
  void tell(const Frame& frame);
  bool is_registered() const { return handshake_->is_welcome(id_); }
  // The value of a decoded frame of shard 0; throws RunError if there is none.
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

  void take(Result<Message> received);
  void take_from_first(const Frame& frame);
  void admit(const Connections::Applicant& applicant);
  void lose(const std::vector<ClientId>& clients);

  const ParameterLayout& layout_;       // the whole model's
  std::optional<Handshake> handshake_;  // with shard 0; from the first run() on
  std::optional<std::string> end_;
};

// Queues a frame like Transport::send(), but waits while the peer's queue is full.
Result<std::monostate> send_patiently(Transport& transport, Rank to, const Frame& frame);

}  // namespace gossamer
