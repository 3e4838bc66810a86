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
#include "core/metrics/metrics.h"
#include "core/options.h"
#include "server/events.h"

namespace gossamer {

// A write-ahead log of a coordinator's events since its last checkpoint. With both, a killed server resumes
// where it stopped (replay.h). One file that only its owner can read; its format is in docs/stored_data.md.
// Not thread-safe. Throws RunError, with path and reason, if it cannot be written.
class Journal {
 public:
  struct Entry {
    Event event;
    Seconds now;
    std::uint64_t wire_bytes = 0;         // the size of an update's frame
    std::optional<RoundMetrics> metrics;  // set for a Committed event
    std::uint64_t model_mark = 0;         // mark_of() the committed model; 0: not known
  };

  // Continues the file at `path` if it belongs to the configuration `run` and to the checkpoint of `version`
  // (0: no checkpoint yet). Keeps only its clients if it belongs to an earlier checkpoint, and otherwise
  // starts a new file. `ledger_bytes` is RunKeeper::ledger_bytes(). With more than one of `shards`, updates
  // have their first range only, and the journal has records of orders.
  Journal(std::filesystem::path path, std::uint64_t run, Round version,
          std::optional<std::uint64_t> ledger_bytes = std::nullopt, std::int64_t shards = 1);

  // An earlier process's records of shard orders (order_log.h), which next() skips.
  struct Orders {
    std::vector<std::string> records;
    std::int64_t events = 0;   // the number of events that next() will return
    std::int64_t covered = 0;  // how many of those events precede the last record
  };
  // orders() reads the records, and discard() empties the journal. Call both only before next().
  Orders orders() const;
  void discard();
  void add_orders(std::string_view record);
  bool has_whole_updates() const noexcept { return shards_ == 1; }

  // Returns the privacy ledger's length when the run last started without a journal; no round has been
  // released twice since. Set only with privacy.placement = central.
  std::optional<std::uint64_t> ledger_origin() const noexcept { return ledger_origin_; }

  // Returns an earlier process's next entry. Read them all before adding any. An incomplete entry, left by a
  // crash, ends the journal.
  std::optional<Entry> next();
  // Makes next() leave long updates in the file instead of loading them (core/byte_source.h).
  void leave_updates_on_disk() noexcept { leaves_updates_ = true; }

  void add(const Event& event, Seconds now);
  // Records the end of a round. `roll` is Coordinator::roll_call().
  void committed(const RoundMetrics& metrics, std::vector<Event> roll, Seconds now,
                 std::uint64_t model_mark = 0);
  // Like committed(), for the Committed that next() has just returned; writes nothing.
  void passed(Round round, std::vector<Event> roll, Seconds now);
  // Drops the entries that the checkpoint of `version` covers. May be called before committed() of that
  // round, or any time after it.
  void rest_on(Round version);
  // Blocks until all entries are on disk.
  void sync() { file_->sync(); }
  // Deletes the file, since the run is over and is not to be replayed. Only rest_on() may follow.
  void end();

 private:
  void begin(Round version);
  void end_reading();
  void carry_over_clients();
  std::uint64_t first_entry() const;

  std::filesystem::path path_;
  std::uint64_t run_;
  std::int64_t shards_;
  Round version_;  // the checkpoint that the entries follow
  bool leaves_updates_ = false;
  std::shared_ptr<const InputFile> earlier_file_;  // the earlier process's file, until it has been read
  std::optional<AppendFile> file_;                 // open once earlier_file_ has been read
  std::uint64_t end_ = 0;                          // the offset after the last complete entry
  Round committed_ = 0;                            // the last round passed to committed()
  std::vector<Event> roll_;
  Seconds roll_time_ = 0;
  Round saved_ = 0;  // the last round passed to rest_on()
  bool ended_ = false;
  std::uint64_t tail_ = 0;  // the offset of the entries after round committed_
  std::optional<std::uint64_t> ledger_origin_;
  std::optional<Keyed> key_;  // the last Keyed event
};

// Returns whether a server with this configuration keeps a journal. The server of peers sees no updates, and
// shards without replicas end with shard 0.
bool keeps_journal(const Options& options);

}  // namespace gossamer
