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

// The connections of shard 0 to the further shards: it admits them, notices their loss, and tells them the
// end. With copies a lost shard may come again; without, nobody is admitted after a loss. One thread.
class ShardRegistry {
 public:
  struct Heard {
    std::size_t shard;
    Frame frame;
  };
  struct Lost {
    std::size_t shard;
    std::string reason;
  };
  struct Joined {};  // a shard has said where clients find it
  struct Other {};   // the message is not from a shard
  using News = std::variant<std::monostate, Other, Joined, Heard, Lost>;

  // All references outlive it. `farewell`: as TransportDriverSettings::farewell.
  ShardRegistry(const Options& options, const ParameterLayout& layout, Transport& transport, bool has_copies,
                std::optional<std::chrono::duration<double>> farewell);
  // Tells the shards that the run is over: as it has ended(), otherwise that it has failed.
  ~ShardRegistry();
  ShardRegistry(const ShardRegistry&) = delete;
  ShardRegistry& operator=(const ShardRegistry&) = delete;

  // Takes any result of Transport::receive().
  News take(const Result<Message>& received);
  // For a message that is Other: refuses a hello with another configuration, and returns whether it has. A
  // shard's id counts from data.clients, so one with another value is not known as a shard.
  bool refuses_stranger(const Message& message);
  void meet(std::size_t shard, const std::string& address, std::uint64_t position = 0);
  Lost vacate(std::size_t shard, std::string reason);
  // A failure ends the connection, and take() reports the loss.
  void send(std::size_t shard, const Frame& frame);
  // Not set: the shards are told nothing, and wait for the next shard 0.
  void ended(std::optional<Finish> end) { end_ = std::move(end); }

  bool is_id(ClientId id) const noexcept { return id > first_id_ && id < first_id_ + std::ssize(entries_); }
  std::optional<std::size_t> shard_at(Rank rank) const;
  // Those that have joined.
  ShardSet present() const noexcept { return present_; }
  bool is_closed() const noexcept { return is_closed_; }
  // Negative unless it is admitted. With copies no rank is given twice, so it tells a process from the next.
  Rank rank_of(std::size_t shard) const { return entries_[shard].holder.rank; }
  // By shard: the last address of each of these, and an empty one for the others.
  std::vector<std::string> addresses(ShardSet shards = ~ShardSet{0}) const;
  // As in its CopyRegistration.
  std::uint64_t position_of(std::size_t shard) const { return entries_[shard].position; }

 private:
  struct Entry {
    Claims::Holder holder{-1, 0};
    std::string address{};
    std::uint64_t position = 0;
  };

  std::optional<std::string> objection_to(const Frame& hello) const;
  News admit(std::size_t shard, const Message& hello);
  News enrol(std::size_t shard, const CopyRegistration& registration, bool has_copies);
  void refuse(const std::string& whom, Rank rank, const std::string& reason);
  void say_goodbye(const Finish& end);

  const Options& options_;
  const ParameterLayout& layout_;
  Transport& transport_;
  const bool has_copies_;
  const std::optional<std::chrono::duration<double>> farewell_;
  const std::uint64_t run_id_;
  const ClientId first_id_;  // shard 0's
  Claims claims_;
  std::vector<Entry> entries_;  // by shard; the first stays empty
  ShardSet present_ = 0;
  bool is_closed_ = false;
  std::optional<Finish> end_ = Finish{false, "shard 0 has failed"};
};

}  // namespace gossamer
