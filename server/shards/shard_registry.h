#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "comms/copies/copy_codec.h"
#include "core/layout.h"
#include "core/options.h"
#include "server/actions.h"
#include "server/driver/claims.h"

namespace gossamer {

// The connections of shard 0 to the other shards: it admits them, notices their loss, and tells them the end.
// With replicas a lost shard may rejoin; without, no shard is admitted after a loss. One thread.
class ShardRegistry {
 public:
  struct ShardFrame {
    std::size_t shard;
    Frame frame;
  };
  struct Lost {
    std::size_t shard;
    std::string reason;
  };
  struct Joined {};        // a shard has sent its address for clients
  struct NotFromShard {};  // the message is not from a shard
  using News = std::variant<std::monostate, NotFromShard, Joined, ShardFrame, Lost>;

  // All references must outlive this object. `farewell` is as in TransportDriverSettings.
  ShardRegistry(const Options& options, const ParameterLayout& layout, Transport& transport, bool has_copies,
                std::optional<std::chrono::duration<double>> farewell);
  // Tells the shards that the run is over: with the result given to ended(), or else as a failure.
  ~ShardRegistry();
  ShardRegistry(const ShardRegistry&) = delete;
  ShardRegistry& operator=(const ShardRegistry&) = delete;

  // Classifies any result of Transport::receive().
  News take(const Result<Message>& received);
  // Refuses a hello with another configuration, and returns whether it did. Meant for NotFromShard messages:
  // shard ids start at data.clients, so a shard with another value of that setting is not recognised.
  bool refuse_if_config_differs(const Message& message);
  void meet(std::size_t shard, const std::string& address, std::uint64_t position = 0);
  Lost vacate(std::size_t shard, std::string reason);
  // Sends a frame to a shard. A failure ends the connection, and take() reports the loss.
  void send(std::size_t shard, const Frame& frame);
  // Sets the result that the shards are told. Without one they are told nothing, and wait for a new shard 0.
  void ended(std::optional<Finish> end) { end_ = std::move(end); }

  bool is_id(ClientId id) const noexcept { return id > first_id_ && id < first_id_ + std::ssize(entries_); }
  std::optional<std::size_t> shard_at(Rank rank) const;
  // Returns the shards that have joined.
  ShardSet present() const noexcept { return present_; }
  bool is_closed() const noexcept { return is_closed_; }
  // Returns a shard's rank; negative unless admitted. With replicas each new process gets a new rank.
  Rank rank_of(std::size_t shard) const { return entries_[shard].holder.rank; }
  // Returns the last address of each of `shards`, indexed by shard; the others are empty.
  std::vector<std::string> addresses(ShardSet shards = ~ShardSet{0}) const;
  // Returns the position in the order log that the shard gave in its CopyRegistration.
  std::uint64_t log_position_of(std::size_t shard) const { return entries_[shard].position; }

 private:
  struct Entry {
    Claims::Holder holder{-1, 0};
    std::string address{};
    std::uint64_t position = 0;
  };

  std::optional<std::string> reason_to_refuse(const Frame& hello) const;
  News admit(std::size_t shard, const Message& hello);
  News handle_registration(std::size_t shard, const CopyRegistration& registration, bool has_copies);
  void refuse(const std::string& whom, Rank rank, const std::string& reason);
  void send_finish(const Finish& end);

  const Options& options_;
  const ParameterLayout& layout_;
  Transport& transport_;
  const bool has_copies_;
  const std::optional<std::chrono::duration<double>> farewell_;
  const std::uint64_t run_id_;
  const ClientId first_id_;  // the id of shard 0
  Claims claims_;
  std::vector<Entry> entries_;  // by shard; the first stays empty
  ShardSet present_ = 0;
  bool is_closed_ = false;
  std::optional<Finish> end_ = Finish{false, "shard 0 has failed"};
};

}  // namespace gossamer
