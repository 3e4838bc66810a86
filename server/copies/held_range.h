#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "comms/copies/copy_codec.h"
#include "server/shard.h"

namespace gossamer {

// A range of the model at one of its two holders. Both carry out the same orders on the same parts, and so
// have the same bits. A part may come before the order that it answers, or before the range itself; it waits
// then. No I/O and no clock. Functions throw RunError if shard 0 and this range do not fit together.
class HeldRange {
 public:
  struct Answers {
    // Both holders make each model; the one that serves the range sends it.
    std::function<void(const Frame& model, bool is_repeated)> serve;
    std::function<void(const CopyNotice&)> notify;
  };

  // `options` outlives it. `initial`: the range of the first model.
  HeldRange(const Options& options, std::size_t range, std::shared_ptr<const Parameters> initial,
            Answers answers);

  std::size_t number() const noexcept { return range_; }

  // A new state: reset(); then nothing, or the sections of a checkpoint, or the pieces of a snapshot;
  // start().
  void reset();
  void restore(ShardSection section);
  void append(std::span<const std::byte> piece) {
    snapshot_.insert(snapshot_.end(), piece.begin(), piece.end());
  }
  void start();

  // The others require start(), but for take() and serve_again().
  void carry_out(const ShardOrder& order, std::uint64_t number);
  void show(const ShardOrder& order, const std::function<void(ShardSection)>& answer);
  // With its parts. Requires the same as Shard::save().
  ByteBuffer snapshot();

  // An `update` frame for this range. The first one for a serving stays, so that the notice stays true.
  void take(const Frame& part);
  // The model once more, for one client or for all, as far as their parts are missing.
  void serve_again(ClientId client);
  void serve_all_again();

 private:
  struct Work {
    Round round = 0;
    std::uint64_t serving = 0;
    std::optional<Frame> part{};
  };

  void serve(const ShardOrder& order, bool is_repeated);
  void match(ClientId client);
  void load();

  const Options& options_;
  std::uint64_t run_id_;
  std::size_t range_;
  std::shared_ptr<const Parameters> initial_;
  Answers answers_;
  std::optional<Shard> shard_;  // from the first reset() on
  std::map<ClientId, Work> work_;
  std::map<ClientId, Frame> waiting_;  // each client's last part that fits no work yet
  ByteBuffer snapshot_;                // as far as it has come
  Frame model_;
};

}  // namespace gossamer
