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

// Client-side routing for a server with replicated shards. A range of the model may arrive from either of its
// two holders, even twice; each part of the update goes to both. No I/O and no clock.
class CopyRoutes {
 public:
  explicit CopyRoutes(std::size_t shards) : plan_(shards), shards_(shards) {}

  // Sets the shards' addresses, one per shard. Returns the shards whose address has changed.
  std::vector<Rank> set_addresses(const std::vector<std::string>& addresses);
  // Counts a Hello sent to this shard. Returns how many earlier ones are unanswered; 0 for a lost shard.
  std::int64_t count_hello(Rank shard);
  void reset_hellos(Rank shard) { at(shard).hellos = 0; }
  const std::string& address_of(Rank shard) { return at(shard).address; }

  // Adds a model frame. Returns the whole model once all ranges of one request have arrived, and only once.
  std::optional<Parcel> add(Rank from, const Frame& model);
  // Discards the frames collected for a cancelled round.
  void drop(ClientId client, Round round);
  // Returns the round of the client's last complete model; 0 if it has had none.
  Round round_of(ClientId client) { return clients_[client].round; }
  // Returns the frames of `answer` to send to `shard` (not shard 0), tagged with the client's last request.
  std::vector<Frame> frames_for_shard(Rank shard, const Parcel& answer);

 private:
  struct Address {
    std::string address;  // empty: the shard is lost
    std::int64_t hellos = 0;
  };
  struct ReceivedModelParts {
    // The newest frame per range and sender, so a lost holder's late frame cannot displace its replica's.
    std::map<std::pair<std::size_t, std::size_t>, Frame> newest;
    std::uint64_t serving = 0;  // id of the last complete request
    Round round = 0;
  };

  Address& at(Rank shard) { return shards_.at(static_cast<std::size_t>(shard)); }
  const Frame* find(const ReceivedModelParts& servings, std::size_t range, std::uint64_t serving) const;

  CopyPlan plan_;
  std::vector<Address> shards_;
  std::map<ClientId, ReceivedModelParts> clients_;
};

}  // namespace gossamer
