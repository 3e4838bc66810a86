#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "core/options.h"
#include "privacy/agreed_settings.h"
#include "privacy/secure_sum/settings.h"
#include "server/sums/sum_exchange.h"
#include "server/sums/used_digests.h"

namespace gossamer {

// The state that all secure sums of one coordinator share: settings, and ids and digests that never repeat.
class SumSeries {
 public:
  // Requires secure aggregation. Reads the roster, and throws FileError.
  SumSeries(const Options& options, const ParameterLayout& layout);

  const secure_sum::Settings& settings() const noexcept { return settings_; }
  UsedDigests& digests() noexcept { return digests_; }
  const UsedDigests& digests() const noexcept { return digests_; }
  void open_round(Round round);

  // Returns the next sum's terms, with at most `most_lost` lost clients. Fails if the cohort is too small.
  Result<secure_sum::Context> next_sum_terms(std::vector<ClientId> cohort, secure_sum::Shape shape,
                                             std::uint32_t most_lost = secure_sum::kMostClients) const;
  std::unique_ptr<SumExchange> begin_exchange(secure_sum::Context terms);
  // Gives a poll its number and its deadline.
  Poll with_number_and_deadline(Poll poll);

  // Sets the content of the run's Brief, which the digests of later sums cover.
  void use_scale(SharedBytes scale) noexcept { scale_ = std::move(scale); }
  secure_sum::Digest digest_of(const WorkTerms& terms, const Compressed& content,
                               secure_sum::ByteSpan encoding = {}) const;
  // Returns the next sum's salt for UsedDigests::add_unused_digest().
  std::uint64_t salt() const noexcept { return static_cast<std::uint64_t>(next_.round + next_.number); }

 private:
  secure_sum::Settings settings_;
  std::shared_ptr<const secure_sum::Roster> roster_;
  std::uint64_t run_;
  AgreedSettings agreed_;
  SharedBytes scale_;
  Seconds patience_s_;
  secure_sum::SumId next_;
  std::int64_t polls_ = 0;  // the number of polls in this round
  UsedDigests digests_;
};

// Wraps a phase so that each of its polls, which have one question each, is a secure sum. The phase gets
// close_sum() in place of close(). `series` must outlive the result.
std::unique_ptr<RoundPhase> make_summed_phase(std::unique_ptr<RoundPhase> phase, SumSeries& series);
// Returns a poll without recipients, so that a phase's close() gives its verdict at once.
inline Poll empty_poll() { return {WorkTerms::kSum, {Question{{}, std::vector<ClientId>()}}}; }
// Counts a sum that is given up in the round's metrics, and adds the reason to its note.
void record_abandoned_sum(RoundView& view, const std::string& subject, const std::string& reason);

}  // namespace gossamer
