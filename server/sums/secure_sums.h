#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "compression/summed_form.h"
#include "core/options.h"
#include "privacy/fixed_point/round_encoding.h"
#include "privacy/summed_notes.h"
#include "server/sums/round_sum.h"
#include "server/sums/sum_series.h"

namespace gossamer {

// privacy.secure_aggregation for one LockstepCoordinator: the sum of each round's updates, with its phases
// before and after the training. No I/O, no clock.
class SecureSums final : public RoundSum {
 public:
  // `options` are the run's, as the clients have them, also at an aggregator. Throws ConfigError and
  // FileError.
  SecureSums(const Options& options, const ParameterLayout& layout);

  // Adds the sum's own phases, and wraps `phases` so that their polls become secure sums too.
  RoundPhases around(RoundPhases phases) override;
  void use_key(const NoiseKey& key) override { key_ = key; }
  void open(RoundView& view, std::int64_t fewest, Listener& listener) override;
  // Returns the cohort's requests, whose payloads are SumRequests.
  ModelStream::Broadcast requests(const WorkTerms& terms, std::set<ClientId>& holders) override;
  bool add(CompressedUpdate update) override;
  void save(CheckpointWriter& writer, Round version) const override;
  void restore(const CheckpointReader& reader) override;

 private:
  class Steps;

  Poll next_poll(Moment moment, RoundView& view);
  Verdict close_poll(const Answers& answers, RoundView& view);
  void begin_sum(RoundView& view);
  Result<secure_sum::Context> context_for(std::vector<ClientId> cohort, Round round);
  Verdict read_mean(RoundView& view);
  Verdict read_gradient(RoundView& view);

  SumSeries series_;
  const Options options_;
  std::shared_ptr<const Packing> packing_;  // if set, form_ and encoding_ cover only its kept values
  std::unique_ptr<SummedForm> form_;
  std::unique_ptr<RoundEncoding> encoding_;
  const SummedNotes notes_;
  const bool with_names_;
  const bool has_noise_;        // each sum has fresh noise, so the same model may be summed again
  const std::size_t gradient_;  // with a line search, the floats of a gradient; else 0
  const std::int64_t cohort_size_;
  SumBounds bounds_;
  std::optional<NoiseKey> key_;

  // The state of the open round.
  RoundView* view_ = nullptr;
  Listener* listener_ = nullptr;
  std::int64_t fewest_ = 0;
  SumRound sum_;
  std::unique_ptr<SumExchange> exchange_;
  std::optional<Verdict> early_verdict_;  // the verdict if the exchange could not begin
};

// Creates the run's secure sums; null without secure aggregation.
std::unique_ptr<SecureSums> make_secure_sums(const Options& options, const ParameterLayout& layout);

// Returns the longest payload of a run's secure sums; 0 without any. `model_bytes` is the longest model;
// `features` and `classes` are as in PhaseInputs.
std::uint64_t most_sum_bytes(const Options& options, const ParameterLayout& layout, std::uint64_t model_bytes,
                             std::size_t features, std::int64_t classes);

}  // namespace gossamer
