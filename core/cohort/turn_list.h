#pragma once

#include <cstdint>
#include <vector>

#include "core/options.h"
#include "core/types.h"

namespace gossamer {

// The public list of cohort.sampler = turns. The clients stand in a circle, in an order that follows from the
// seed, and each round takes the next `size` of them. Holds 8 bytes per client.
class TurnList {
 public:
  struct Terms {
    std::int64_t clients;
    std::int64_t size;  // 1 .. clients
    std::uint64_t seed;

    // Reads the settings. Backup workers take turns too. Throws ConfigError if the list would be too long.
    static Terms of(const Options& options);
    // Returns the most turns that any client has in `rounds` rounds. Every client has at most one fewer.
    std::int64_t most_turns(Round rounds) const;
    bool operator==(const Terms&) const = default;
  };

  explicit TurnList(const Terms& terms);

  const Terms& terms() const noexcept { return terms_; }
  // Returns the round's clients in ascending order. Requires round >= 1.
  std::vector<ClientId> cohort(Round round) const;
  // Returns whether the client is in the round's cohort. Accepts any client and round.
  bool has_turn(ClientId client, Round round) const;
  Round first_turn(ClientId client) const;

 private:
  std::int64_t first_list_index(Round round) const;

  Terms terms_;
  std::vector<std::uint32_t> clients_;  // the client at each place of the circle
  std::vector<std::uint32_t> places_;   // the place of each client
};

inline bool takes_turns(const Options& options) { return options.text("cohort.sampler") == "turns"; }

}  // namespace gossamer
