#pragma once

#include <filesystem>
#include <memory>
#include <optional>

#include "core/system/memory.h"
#include "privacy/secure_sum/two_servers.h"

namespace gossamer::secure_sum {

// A second server for successive runs, which learns each run's id from its questions. Not thread-safe.
class SecondService {
 public:
  // `folder` gets one small file per run; empty: nothing is stored, and only the latest run is remembered.
  // `rules.run` is not read.
  SecondService(const Key& secret, SiteRules rules, std::shared_ptr<const Roster> roster,
                std::filesystem::path folder = {}, std::uint64_t memory = usable_memory() / 2);

  // Answers a question, after saving the state to disk. Throws FileError if a stored state is damaged, and
  // RunError if it cannot be written.
  Result<Bytes> answer(ByteSpan question);

 private:
  void open_run(std::uint64_t run);
  std::filesystem::path state_file() const;

  Key secret_;
  SiteRules rules_;
  std::shared_ptr<const Roster> roster_;
  std::filesystem::path folder_;
  std::uint64_t memory_;                // the bytes that one sum may take
  std::optional<SecondServer> server_;  // the state of the run rules_.run
};

// Returns the terms of a question for the second server.
Result<Context> terms_of_question(ByteSpan question);

}  // namespace gossamer::secure_sum
