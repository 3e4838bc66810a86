#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/files.h"
#include "core/metrics.h"
#include "core/options.h"
#include "server/events.h"

namespace gossamer {

// What a coordinator has been told since its last checkpoint, written before it is told. With both, a server
// that was killed goes on where it stood (replay.h). One file that only its owner can read; its format is in
// docs/stored_data.md. Not thread-safe. Throws RunError, with path and reason, if it cannot be written.
class Journal {
 public:
  struct Entry {
    Event event;
    Seconds now;
    std::uint64_t wire_bytes = 0;         // of an update
    std::optional<RoundMetrics> metrics;  // of a Committed
    std::uint64_t model_mark = 0;         // mark_of() the committed model; 0: not known
  };

  // Goes on with the file at `path` if it belongs to the configuration `run` and to the checkpoint of
  // `version` (0: there is no checkpoint yet), keeps only its clients if it belongs to an earlier checkpoint,
  // and otherwise begins it anew. `ledger_bytes`: RunKeeper::ledger_bytes().
  // `shards`: above 1, updates have their first range only, and the journal has records of orders.
  Journal(std::filesystem::path path, std::uint64_t run, Round version,
          std::optional<std::uint64_t> ledger_bytes = std::nullopt, std::int64_t shards = 1);

  // The records of an earlier process (order_log.h), which next() skips.
  struct Orders {
    std::vector<std::string> records;
    std::int64_t events = 0;   // that next() will return
    std::int64_t covered = 0;  // the first ones, which lie before the last record
  };
  // Both before next(). After discard() the journal is empty.
  Orders orders() const;
  void discard();
  void add_orders(std::string_view record);
  bool has_whole_updates() const noexcept { return shards_ == 1; }

  // privacy.placement = central: the ledger's length when the run last started without a journal. No round
  // has been released twice since. Otherwise not set.
  std::optional<std::uint64_t> ledger_origin() const noexcept { return ledger_origin_; }

  // The entries of an earlier process, one by one, to be read to the end before anything is added. One that
  // is not whole is the end: its process died over it.
  std::optional<Entry> next();
  // From now on next() leaves long updates in the file (core/byte_source.h).
  void leave_updates_on_disk() noexcept { leaves_updates_ = true; }

  void add(const Event& event, Seconds now);
  // A round is over. `roll`: Coordinator::roll_call().
  void committed(const RoundMetrics& metrics, std::vector<Event> roll, Seconds now,
                 std::uint64_t model_mark = 0);
  // The same for the Committed that next() has just returned; writes nothing.
  void passed(Round round, std::vector<Event> roll, Seconds now);
  // There is a checkpoint of `version`, so what came before is forgotten. Before committed() of that round or
  // any time after it.
  void rest_on(Round version);
  // Returns when all of it is on disk.
  void sync() { file_->sync(); }
  // The run is over, and nothing of it is to be done again. Deletes the file; only rest_on() may follow.
  void end();

 private:
  void begin(Round version);
  void end_reading();
  void carry_clients_over();
  std::uint64_t first_entry() const;

  std::filesystem::path path_;
  std::uint64_t run_;
  std::int64_t shards_;
  Round version_;  // of the checkpoint
  bool leaves_updates_ = false;
  std::shared_ptr<const InputFile> old_;  // until it has been read
  std::optional<AppendFile> file_;        // from then on
  std::uint64_t end_ = 0;                 // of the entries that are whole
  Round committed_ = 0;                   // the last round that committed() was told of
  std::vector<Event> roll_;
  Seconds roll_time_ = 0;
  Round saved_ = 0;  // the last round that rest_on() was told of
  bool ended_ = false;
  std::uint64_t tail_ = 0;  // where the entries after it begin
  std::optional<std::uint64_t> ledger_origin_;
  std::optional<Keyed> key_;  // the last one
};

// Whether a server with this configuration has one. The server of peers sees no updates, and shards without
// copies end with shard 0.
bool keeps_journal(const Options& options);

}  // namespace gossamer
