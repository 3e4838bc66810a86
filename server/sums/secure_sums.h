#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "compression/summed_form.h"
#include "core/options.h"
#include "privacy/fixed_point/round_encoding.h"
#include "privacy/summed_notes.h"
#include "server/model_stream.h"
#include "server/sums/sum_series.h"

namespace gossamer {

class Packing;

// privacy.secure_aggregation for one LockstepCoordinator: the sum of each round's updates, with its phases
// before and after the training. No I/O, no clock.
class SecureSums {
 public:
  // `options` are the run's, as the clients have them, also at an aggregator. Throws ConfigError and
  // FileError.
  SecureSums(const Options& options, const ParameterLayout& layout);

  // The phases as secure sums, and those of the updates' sum. They refer to this object.
  RoundPhases around(RoundPhases phases);

  // `fewest`: updates that make a model.
  void open_round(RoundView& view, std::int64_t fewest);
  // At an aggregator: the content of its parent's Brief.
  void use_scale(SharedBytes scale) noexcept { series_.use_scale(std::move(scale)); }
  void use_key(const NoiseKey& key) { key_ = key; }

  struct Requests {
    ModelStream::Broadcast broadcast;  // its payloads are SumRequests
    bool has_skipped = false;          // the stream has gone on by several steps, so no delta fits
  };
  // After the prepare phases, in place of Server::broadcast().
  Requests requests(Server& server, Round round, const WorkTerms& terms);
  // Adds a masked update, or returns why it does not count.
  std::optional<std::string> take(const CompressedUpdate& update) { return exchange_->take(update); }

  // The round's updates as one. With a line search `updates.pooled` has the gradient, and `mean` is empty.
  struct Outcome {
    AnswerSum updates;
    FloatBuffer mean{};
    double weight = 0;  // of the mean
    std::optional<double> denominator{};
  };
  // Once, after the phases of Moment::unmask have ended with Verdict::next.
  Outcome take_outcome() { return std::exchange(outcome_, {}); }

  // The state that belongs to the model of `version`.
  void save(CheckpointWriter& writer, Round version) const;
  // Throws FileError.
  void restore(const CheckpointReader& reader);

 private:
  class Steps;

  Poll ask(Moment moment, RoundView& view);
  Verdict close(const Answers& answers, RoundView& view);
  void begin(RoundView& view);
  Result<secure_sum::Context> terms_for(std::vector<ClientId> cohort, Round round);
  std::optional<Fault> read_mean(RoundView& view);
  Verdict read_gradient(RoundView& view);

  SumSeries series_;
  const Options options_;
  std::shared_ptr<const Packing> packing_;  // if set, the next two are for its kept values
  std::unique_ptr<SummedForm> form_;
  std::unique_ptr<RoundEncoding> encoding_;
  const SummedNotes notes_;
  const bool with_names_;
  const bool has_noise_;        // fresh in each sum, so a digest may repeat
  const std::size_t gradient_;  // the floats of one, with a line search; else 0
  const std::int64_t cohort_size_;
  SumBounds bounds_;
  std::optional<NoiseKey> key_;

  // The open round.
  std::int64_t fewest_ = 0;
  SumRound sum_;
  std::unique_ptr<SumExchange> exchange_;
  std::optional<Verdict> unbegun_;  // in place of the exchange
  Outcome outcome_;
};

// Null without secure aggregation.
std::unique_ptr<SecureSums> make_secure_sums(const Options& options, const ParameterLayout& layout);

// The longest payload of a run's secure sums; 0 without. `model_bytes`: the
// longest model. `features` and `classes` as in PhaseInputs.
std::uint64_t most_sum_bytes(const Options& options, const ParameterLayout& layout, std::uint64_t model_bytes,
                             std::size_t features, std::int64_t classes);

}  // namespace gossamer
