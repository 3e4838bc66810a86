#pragma once

#include <filesystem>
#include <memory>
#include <optional>

#include "core/system/memory.h"
#include "privacy/secure_sum/two_servers.h"

namespace gossamer::secure_sum {

// A second server for one run after the other, which learns each run's id from its questions. Not
// thread-safe.
class SecondService {
 public:
  // `folder` gets one small file per run; empty: nothing is stored, and only the latest run is remembered.
  // `rules.run` is not read.
  SecondService(const Key& secret, SiteRules rules, std::shared_ptr<const Roster> roster,
                std::filesystem::path folder = {}, std::uint64_t memory = usable_memory() / 2);

  // The state is on disk before this returns an answer. Throws FileError if a stored state is damaged, and
  // RunError if it cannot be written.
  Result<Bytes> answer(ByteSpan question);

 private:
  void open_run(std::uint64_t run);
  std::filesystem::path state_file() const;

  Key secret_;
  SiteRules rules_;
  std::shared_ptr<const Roster> roster_;
  std::filesystem::path folder_;
  std::uint64_t memory_;                // that one sum may take
  std::optional<SecondServer> server_;  // for rules_.run
};

// The terms of a question for the second server.
Result<Context> terms_of_question(ByteSpan question);

}  // namespace gossamer::secure_sum
