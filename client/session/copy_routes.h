#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "comms/copies/copy_codec.h"
#include "comms/parcel.h"

namespace gossamer {

// The clients' side of a server whose ranges have copies. A range of the model may come from either of its
// holders, also twice; a part of the update goes to both. No I/O and no clock.
class CopyRoutes {
 public:
  explicit CopyRoutes(std::size_t shards) : plan_(shards), shards_(shards) {}

  // Takes a roster of the right length. Returns the shards whose address has changed.
  std::vector<Rank> follow(const std::vector<std::string>& addresses);
  // Counts a hello to this shard. Returns how many it has left unanswered while it was in the roster.
  std::int64_t greeted(Rank shard);
  void welcomed(Rank shard) { at(shard).hellos = 0; }
  const std::string& address_of(Rank shard) { return at(shard).address; }

  // Takes a model frame. Returns the parcel once all ranges of one serving are here, and once per serving.
  std::optional<Parcel> add(Rank from, const Frame& model);
  // The work is called off.
  void drop(ClientId client, Round round);
  // The round of the client's last parcel; 0: it has had none.
  Round round_of(ClientId client) { return clients_[client].round; }
  // The parts that this further shard gets of the answer to the client's last parcel.
  std::vector<Frame> parts_for(Rank shard, const Parcel& answer);

 private:
  struct Address {
    std::string address;  // empty: the shard is lost
    std::int64_t hellos = 0;
  };
  struct Servings {
    // By range and sender, so that a late frame of a lost holder cannot displace a newer one of the other.
    std::map<std::pair<std::size_t, std::size_t>, Frame> newest;
    std::uint64_t serving = 0;  // the last parcel's
    Round round = 0;
  };

  Address& at(Rank shard) { return shards_.at(static_cast<std::size_t>(shard)); }
  const Frame* find(const Servings& servings, std::size_t range, std::uint64_t serving) const;

  CopyPlan plan_;
  std::vector<Address> shards_;
  std::map<ClientId, Servings> clients_;
};

}  // namespace gossamer
