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

// The digests of a run's latest sums. Clients refuse a second sum under one digest, so a server whose model
// has stayed as it was has to send another one.
class UsedDigests {
 public:
  using Model = std::shared_ptr<const Parameters>;

  // Forgets all but the latest.
  void open_round(Round round);
  void add(const secure_sum::Digest& digest);
  // A digest that is found counts as used again, since a client may remember it for longer.
  bool has(const secure_sum::Digest& digest);

  // Calls `encode` with the model, and then with copies in which one float differs in its last bits, until it
  // returns an unused digest. Adds that digest, and returns it. `salt` differs from sum to sum.
  secure_sum::Digest add_fresh(const Model& model, std::uint64_t salt,
                               const std::function<secure_sum::Digest(const Model&)>& encode);

  // Without the sums of rounds after `version`.
  void save(CheckpointWriter& writer, Round version) const;
  // Throws FileError.
  void restore(const CheckpointReader& reader);

 private:
  struct Use {
    Round round;
    secure_sum::Digest digest;
  };

  Round round_ = 0;
  std::vector<Use> uses_;  // the latest last
};

}  // namespace gossamer
