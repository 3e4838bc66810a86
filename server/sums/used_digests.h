#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "core/checkpoint.h"
#include "core/layout.h"
#include "core/types.h"
#include "privacy/secure_sum/crypto.h"

namespace gossamer {

// The digests of a run's latest secure sums. Clients refuse a second sum under one digest, so a server whose
// model has not changed has to send a slightly different one.
class UsedDigests {
 public:
  using Model = std::shared_ptr<const Parameters>;

  // Begins a round, and forgets all but the latest digests.
  void open_round(Round round);
  void add(const secure_sum::Digest& digest);
  // Returns whether the digest was used, and if so renews it, since a client may remember it for longer.
  bool has(const secure_sum::Digest& digest);

  // Calls `encode` with the model, and then with copies in which one float differs in its last bits, until it
  // returns an unused digest. Adds that digest, and returns it. `salt` differs from sum to sum.
  secure_sum::Digest add_unused_digest(const Model& model, std::uint64_t salt,
                                       const std::function<secure_sum::Digest(const Model&)>& encode);

  // Saves the digests, except those of rounds after `version`.
  void save(CheckpointWriter& writer, Round version) const;
  // Loads the digests from save(). Throws FileError.
  void restore(const CheckpointReader& reader);

 private:
  struct DigestUse {
    Round round;
    secure_sum::Digest digest;
  };

  Round round_ = 0;
  std::vector<DigestUse> uses_;  // the latest last
};

}  // namespace gossamer
