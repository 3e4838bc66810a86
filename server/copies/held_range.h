#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "comms/copies/copy_codec.h"
#include "server/shards/shard.h"

namespace gossamer {

// A range of the model at one of its two holders. Both apply the same orders to the same parts of updates,
// and so have the same bits. A part that arrives before its order, or before the range itself, waits. No I/O
// and no clock. Functions throw RunError if shard 0 and this range do not fit together.
class HeldRange {
 public:
  struct Callbacks {
    // Called with each model. Both holders compute it; only the one that serves the range sends it.
    std::function<void(const Frame& model, bool is_repeated)> serve;
    std::function<void(const PartReceipt&)> notify;
  };

  // `options` must outlive this object. `initial` is this range of the first model.
  HeldRange(const Options& options, std::size_t range, std::shared_ptr<const Parameters> initial,
            Callbacks answers);

  std::size_t range_index() const noexcept { return range_; }

  // Load a state: reset(), then optionally restore() checkpoint sections or append_snapshot_piece() a
  // snapshot, then start().
  void reset();
  void restore(ShardSection section);
  void append_snapshot_piece(std::span<const std::byte> piece) {
    snapshot_.insert(snapshot_.end(), piece.begin(), piece.end());
  }
  void start();

  // Applies an order. The functions from here on require start(), except add_update_part() and
  // resend_model().
  void apply_order(const ShardOrder& order, std::uint64_t number);
  void answer_show_order(const ShardOrder& order, const std::function<void(ShardSection)>& answer);
  // Serialises the range with its pending parts of updates. Has the requirements of Shard::save().
  ByteBuffer snapshot();

  // Takes this range's part of an update. Ignores a second part for the same model, so the sent notice stays
  // true.
  void add_update_part(const Frame& part);
  // Resend the model to one client or to all, if their parts of an update are still missing.
  void resend_model(ClientId client);
  void resend_model_to_all();

 private:
  struct Work {
    Round round = 0;
    std::uint64_t serving = 0;
    std::optional<Frame> part{};
  };

  void serve_model(const ShardOrder& order, bool is_repeated);
  void match_part_to_work(ClientId client);
  void load();

  const Options& options_;
  std::uint64_t run_id_;
  std::size_t range_;
  std::shared_ptr<const Parameters> initial_;
  Callbacks answers_;
  std::optional<Shard> shard_;  // set from the first reset() on
  std::map<ClientId, Work> work_;
  std::map<ClientId, Frame> waiting_;  // each client's last part that matches no work yet
  ByteBuffer snapshot_;                // the pieces received so far
  Frame model_;
};

}  // namespace gossamer
