#pragma once

#include <atomic>
#include <filesystem>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "comms/payloads/payload_place.h"
#include "core/files.h"
#include "server/aggregators/update_ranges.h"

namespace gossamer {

// Holds the updates that a server has received but not yet aggregated: up to `memory_bytes` in memory, and
// the rest in an unlinked file. Reading an update that could not be written throws RunError. Thread-safe.
class UpdateStore : public std::enable_shared_from_this<UpdateStore> {
 public:
  struct Settings {
    std::uint64_t max_payload_bytes = 0;
    bool encrypts = false;  // encrypts each update with a key that exists only in this process's memory
    std::uint64_t memory_bytes = std::uint64_t{32} << 20U;
  };
  // Until use_folder() is called, the file goes into $TMPDIR, or else /var/tmp.
  explicit UpdateStore(Settings settings);

  void use_folder(std::filesystem::path folder);
  // Implements ChoosePlace: returns the destination for a training update, and null for any other frame.
  std::unique_ptr<PayloadPlace> place(const FrameHeader& header);
  // Takes over a frame that a transport has received into its own memory. The returned frame's payload may be
  // on disk.
  Frame keep(Frame frame);
  // Returns a function that stores decoded updates until the rest of their round has arrived.
  Spill spill();
  // Frees the unused end of the file, so that a run's last files have room.
  void shrink();

 private:
  class Slot;
  class SlotPlace;

  std::uint64_t slot_bytes() const;
  bool is_storable(const FrameHeader& header) const;
  std::shared_ptr<const void> reserve_memory(std::uint64_t bytes, std::shared_ptr<const void> owner = {});
  std::unique_ptr<PayloadPlace> place_in_file(const FrameHeader& header);

  const Settings settings_;
  const std::shared_ptr<SpareBuffer> spare_ = std::make_shared<SpareBuffer>();
  std::atomic<bool> takes_norms_ = false;  // true once any norm has been requested
  std::mutex mutex_;                       // guards what follows
  std::filesystem::path folder_;
  std::uint64_t in_memory_ = 0;
  std::optional<ScratchFile> file_;
  bool has_tried_file_ = false;  // whether creating the file was attempted
  std::vector<bool> is_taken_;   // whether each slot of the file is in use
};

}  // namespace gossamer
