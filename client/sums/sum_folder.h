#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "core/files.h"
#include "privacy/privacy_ledger.h"
#include "privacy/secure_sum/sum_client.h"

namespace gossamer {

// One client's durable record of its secure sums, privacy releases or turns, in client.state_dir. Checkpoints
// never roll it back. Writes return once they are on disk, and throw RunError. Not thread-safe.
class SumFolder {
 public:
  // Throws RunError if another process has this client's folder open.
  SumFolder(const std::filesystem::path& state_dir, ClientId client, std::uint64_t run,
            const std::string& kind = "secure");

  // Restores the secure-sum state, if this run has stored one. Both overloads throw FileError for a damaged
  // file, since a client that forgot its content could be made to answer twice.
  void restore(secure_sum::SumClient& client, secure_sum::Bytes& mask_question) const;
  // Charges the ledger with the releases that the folder has.
  void restore(PrivacyLedger& ledger);

  void save(const secure_sum::SumClient& client, secure_sum::ByteSpan mask_question) const;
  // Appends a line of PrivacyLedger::spend() to the record. Requires restore() of that ledger.
  void record_release(std::string_view line);

  // Returns the round of this run's last update; 0 if there is none. Throws FileError if the file is damaged.
  Round last_turn() const;
  void record_turn(Round round) const;

 private:
  std::filesystem::path folder_, state_, turn_;
  std::shared_ptr<const Descriptor> lock_;
  std::optional<AppendFile> ledger_;
};

}  // namespace gossamer
