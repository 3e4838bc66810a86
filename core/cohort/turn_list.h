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

    // Backup workers take turns like the others. Throws ConfigError if the list would be too long.
    static Terms of(const Options& options);
    // Returns the turns of the client with the most. No other has two fewer.
    std::int64_t most_turns(Round rounds) const;
    bool operator==(const Terms&) const = default;
  };

  explicit TurnList(const Terms& terms);

  const Terms& terms() const noexcept { return terms_; }
  // Ascending. Requires round >= 1.
  std::vector<ClientId> cohort(Round round) const;
  // Accepts any numbers.
  bool has_turn(ClientId client, Round round) const;
  Round first_turn(ClientId client) const;

 private:
  std::int64_t first_place(Round round) const;

  Terms terms_;
  std::vector<std::uint32_t> clients_;  // by place
  std::vector<std::uint32_t> places_;   // by client
};

inline bool takes_turns(const Options& options) { return options.text("cohort.sampler") == "turns"; }

}  // namespace gossamer
