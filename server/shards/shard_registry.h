#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "comms/copies/copy_codec.h"
#include "core/layout.h"
#include "core/options.h"
#include "server/actions.h"
#include "server/claims.h"

namespace gossamer {

// The connections of shard 0 to further shards that may be lost and come again. One thread.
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
  struct Other {};  // the message is not from a shard
  using News = std::variant<std::monostate, Other, Heard, Lost>;

  // All references outlive it.
  ShardRegistry(const Options& options, const ParameterLayout& layout, Transport& transport);

  // Takes any result of Transport::receive() but a timeout.
  News take(const Result<Message>& received);
  // A failure ends the connection, and take() reports the loss.
  void send(std::size_t shard, const Frame& frame);
  // Tells the shards, and reads on until they have gone, or until `patience` is over.
  void say_goodbye(const Finish& end, std::chrono::duration<double> patience);

  // Those that have registered.
  ShardSet present() const noexcept { return present_; }
  // No rank is given twice, so it tells one process from the next.
  Rank rank_of(std::size_t shard) const { return entries_[shard].holder.rank; }
  const std::string& address_of(std::size_t shard) const { return entries_[shard].address; }
  // The number of its next order when it registered; 0: it had no ranges.
  std::uint64_t position_of(std::size_t shard) const { return entries_[shard].position; }

 private:
  struct Entry {
    Claims::Holder holder{-1, 0};
    std::string address{};
    std::uint64_t position = 0;
  };

  std::optional<std::size_t> shard_at(Rank rank) const;
  News admit(std::size_t shard, const Message& hello);
  News meet(std::size_t shard, const Frame& address);
  void refuse(std::size_t shard, Rank rank, const std::string& reason);
  Lost vacate(std::size_t shard, std::string reason);

  const Options& options_;
  const ParameterLayout& layout_;
  Transport& transport_;
  std::uint64_t run_id_;
  ClientId first_id_;  // shard 0's
  Claims claims_;
  std::vector<Entry> entries_;  // by shard; the first stays empty
  ShardSet present_ = 0;
};

}  // namespace gossamer
