#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "compression/compressor.h"
#include "core/buffers.h"
#include "core/layout.h"
#include "core/options.h"
#include "core/result.h"
#include "core/update.h"

namespace gossamer {

// The public copies of peers' models, for gossip of differences. A peer sends its neighbours the compressed
// difference between its model and its public copy. It and they add the decoded difference to their copies,
// which so stay equal everywhere. The compression error goes into the next message. Koloskova, Stich, Jaggi:
// Decentralized stochastic optimization and gossip algorithms with compressed communication, ICML 2019
// (CHOCO-SGD). One process holds the copies of its own peers and of their neighbours. Not thread-safe.
class PublicCopies {
 public:
  // Requires sends_differences(options).
  PublicCopies(const Options& options, const ParameterLayout& layout);

  // Sets a local peer's copy after `round`. `kept` is kept()'s parts concatenated, or empty at the start of a
  // run, when all peers know `model`. Anything else is `malformed`.
  Result<std::monostate> begin(ClientId own, std::span<const float> model, std::span<const float> kept,
                               Round round);
  // Returns a local peer's copy and its compressor's state.
  std::vector<std::span<const float>> kept(ClientId own) const;

  // Returns a local peer's message for `round`, and advances its copy to that round.
  Compressed next(ClientId own, const SharedFloats& model, Round round);
  // Adds another peer's message to its copy, unless the copy is already at `round`. Returns a fault and drops
  // the copy if it is not from the previous round, or if the content is malformed.
  Result<std::monostate> add(ClientId other, const Compressed& content, Round round);
  // Stores another peer's whole copy after `round`, unless a copy of that round or a later one is here.
  // Malformed content drops the copy.
  Result<std::monostate> hold(ClientId other, const Compressed& whole, Round round);

  // Returns a peer's copy after `round`; empty if there is no copy of that round.
  std::span<const float> after(Round round, ClientId client) const;
  // Returns a local peer's current copy in full, for neighbours that lack it.
  Compressed whole(ClientId own) const;

 private:
  struct Copy {
    FloatBuffer values;
    Round round = 0;
    FloatBuffer state;  // the compressor's state, for a local peer
  };

  std::uint64_t seed_;
  std::size_t floats_;
  std::unique_ptr<Compressor> method_, plain_;
  std::map<ClientId, Copy> copies_;
};

}  // namespace gossamer
