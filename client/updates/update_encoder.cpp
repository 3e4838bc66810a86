#include "client/updates/update_encoder.h"

#include <cmath>
#include <stdexcept>
#include <string>
#include <utility>

#include "compression/pruning/packing.h"
#include "compression/replaced_residual.h"
#include "compression/structured_updates.h"
#include "compression/summed_form.h"
#include "core/logging.h"
#include "core/notes/skip.h"
#include "core/settings/course.h"
#include "core/settings/line_search.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "privacy/agreed_settings.h"
#include "privacy/summed_answers.h"
#include "privacy/summed_notes.h"

namespace gossamer {
namespace {

class CompressingEncoder final : public UpdateEncoder {
 public:
  CompressingEncoder(const Options& options, std::shared_ptr<const ParameterLayout> layout, ShardPlan plan,
                     JourneySetup setup)
      : UpdateEncoder(options, std::move(layout)),
        plan_(std::move(plan)),
        up_(one_a_shard(up_compressors(), options, plan_)),
        setup_(std::move(setup)) {
    if (pruning_plan(options).method == PruningMethod::structured_updates) {
      random_masks_.emplace(options, *layout_);
      up_.front() = make_update_compressor(options, *layout_);
    }
    keeps_state_ = state_floats() > 0 || has_replaced_compressor(options);
  }

  std::size_t compression_method_count() const noexcept override { return up_.front()->choices(); }

  std::optional<CompressedUpdate> prepare(Assignment& work, const SumRequest& /*request*/) override {
    if (random_masks_ && work.terms.task == WorkTerms::kTrain)
      work.mask = std::make_shared<const Mask>(random_masks_->of(compression_rng(work)));
    return std::nullopt;
  }

  Result<CompressedUpdate> encode(const Assignment& work, Result<PrivateUpdate> update) override {
    if (!update) return update.fault();
    use_packing(work.packing);
    if (keeps_state_ && work.state->training.contains(Kept::replaced_residual)) {
      update.value().bring_to_host();
      work.state->compression =
          ReplacedResidual(options_, *layout_)
              .apply(std::move(work.state->training.extract(Kept::replaced_residual).mapped()),
                     update.value().values);
    }
    Rng rng = compression_rng(work);
    // A compressor's warm-up follows the model's round, which need not be the one that was asked for.
    update.value().info.round = work.round_of_schedules();
    return compress(up_, plan_, std::move(update).value(), residuals(work.state, state_floats()), rng,
                    work.terms.method, setup_.encoder.get());
  }

  Result<CompressedUpdate> reply(const Assignment&, Result<CompressedUpdate> answer) override {
    if (!answer && is_skip(answer.fault())) return CompressedUpdate{};
    return answer;
  }

 private:
  // Sets the compressor up for this pruning, which may differ between open assignments, or be null again.
  void use_packing(const std::shared_ptr<const Packing>& packing) {
    if (packing == packing_) return;
    packing_ = packing;
    up_.front() =
        packing ? make_packed_compressor(options_, *packing) : make_update_compressor(options_, *layout_);
  }

  std::size_t state_floats() const {
    std::size_t floats = 0;
    for (const auto& compressor : up_) floats += compressor->state_floats();
    return floats;
  }

  Rng compression_rng(const Assignment& work) const {
    return {static_cast<std::uint64_t>(options_.integer("run.seed")), Purpose::compression,
            setup_.stream_of ? setup_.stream_of(work.client) : static_cast<std::uint64_t>(work.client),
            static_cast<std::uint64_t>(work.round)};
  }

  ShardPlan plan_;
  std::vector<std::unique_ptr<Compressor>> up_;  // uplink compressors, one per shard
  JourneySetup setup_;
  std::optional<RandomMasks> random_masks_;  // set with structured updates
};

// Logs a failure's reason locally, since it may reveal data, and returns a generic fault for the server.
Fault redact_fault(const Fault& failure, const Assignment& work) {
  log_warning(failure.reason);
  return {failure.kind, "client " + std::to_string(work.client) + ", round " + std::to_string(work.round) +
                            ": its work failed; with secure aggregation only its own log has the reason"};
}

// Two sums, one with and one without a client, give away what that client adds to them.
double with_two_digits(double count) {
  const double unit = count > 0 ? std::pow(10.0, std::floor(std::log10(count)) - 1) : 1;
  return unit > 1 ? std::round(count / unit) * unit : count;
}

// The encoder of secure aggregation: turns an answer into integers, and masks them. Each payload is a masked
// vector, a step of the protocol or a decline.
class SecureSumEncoder final : public UpdateEncoder {
 public:
  SecureSumEncoder(const Options& options, std::shared_ptr<const ParameterLayout> layout)
      : UpdateEncoder(options, std::move(layout)),
        sums_(std::make_shared<SiteSums>(options, SiteSums::Clients::real)),
        form_(make_summed_form(options, *layout_)),
        encoding_(make_round_encoding(options, form_->layout())),
        notes_(options),
        settings_(options, *layout_) {
    keeps_state_ = form_->state_floats() > 0;
  }

  SiteSums* sums() const noexcept override { return sums_.get(); }
  void share_sums(std::shared_ptr<SiteSums>&& sums) override { sums_ = std::move(sums); }

  std::optional<CompressedUpdate> answer_secure_sum_step(const Assignment& work,
                                                         const SharedBytes& question) override {
    if (work.terms.task != WorkTerms::kSum) return std::nullopt;
    return answer_or_decline(work, sums_->answer(work.client, question.bytes));
  }

  std::optional<CompressedUpdate> prepare(Assignment& work, const SumRequest& request) override {
    if (!is_summed(work.terms.task)) return std::nullopt;
    if (work.terms.task == WorkTerms::kTrain) use_packing(work.packing);
    auto open = sums_->terms(work.client, work.round, request.invitation.bytes);
    if (!open) return answer_or_decline(work, open.fault());
    secure_sum::Terms& terms = open.value();
    const SumRound round{work.round, static_cast<std::uint32_t>(terms.cohort.size()), terms.colluding,
                         terms.lost, request.bounds};
    secure_sum::Bytes encoding;
    if (is_encoded_as_update(work)) {
      if (auto fault = encoding_->refuse(round)) return answer_or_decline(work, *fault);
      encoding = encoding_->settings(request.bounds);
      // Binds the sum to the pruning mask, or a server could give each client its own and read its values.
      if (packing_) encoding.insert(encoding.end(), packing_->id().begin(), packing_->id().end());
    }
    const SharedBytes scale = work.terms.task == WorkTerms::kMeasure ? SharedBytes() : sums_->scale();
    const secure_sum::Digest settings = settings_.with(scale.bytes, encoding);
    const secure_sum::Digest digest =
        request_digest(terms.run, work.terms, request.content.bytes, secure_sum::bytes_of(settings));
    work.sum = std::make_shared<const SecureSumContext>(
        SecureSumContext{std::move(terms), digest, round, request.invitation});
    return std::nullopt;
  }

  Result<CompressedUpdate> encode(const Assignment& work, Result<PrivateUpdate> released) override {
    if (!released) return is_skip(released.fault()) ? released.fault() : redact_fault(released.fault(), work);
    if (!work.sum) throw std::logic_error("an update without a secure aggregation");
    use_packing(work.packing);
    const std::span<float> state = residuals(work.state, form_->state_floats());
    PrivateUpdate& update = released.value();
    update.bring_to_host();
    if (!is_encoded_as_update(work))
      return mask_totals(work, {update.info, as_they_are(SharedFloats::of(std::move(update.values)))});
    update.info.weight = with_two_digits(update.info.weight);
    update.info.samples = std::llround(with_two_digits(static_cast<double>(update.info.samples)));
    if (packing_) update.values = packing_->mask()->pack(update.values);
    EncodedUpdate vector = encoding_->encode(form_->pack(std::move(update.values), state, work.round),
                                             update.info, work.sum->round);
    notes_.append(update.info, vector.totals, work.sum->terms.shape.totals);
    return mask_vector(work, vector);
  }

  Result<CompressedUpdate> reply(const Assignment& question, Result<CompressedUpdate> answer) override {
    if (!answer && is_skip(answer.fault()))
      return answer_with_blank_header(question, question.sum ? decline(skipped().reason) : SharedBytes());
    if (!answer) return question.sum ? redact_fault(answer.fault(), question) : answer.fault();
    if (question.sum) return mask_totals(question, answer.value());
    sums_->accept_scale(question.content);  // the only question without a sum carries the agreed scale
    return answer_with_blank_header(question, {});
  }

 private:
  void use_packing(const std::shared_ptr<const Packing>& packing) {
    if (packing == packing_) return;
    packing_ = packing;
    form_ = make_summed_form(options_, packing ? *packing->layout() : *layout_);
    encoding_ = make_round_encoding(options_, form_->layout());
  }

  // Returns whether the answer is encoded as an update; a line search's gradients stay exact, like its
  // trials.
  bool is_encoded_as_update(const Assignment& work) const {
    return work.terms.task == WorkTerms::kTrain && !has_line_search(options_);
  }

  CompressedUpdate mask_totals(const Assignment& work, const CompressedUpdate& answer) const {
    const std::int64_t task = work.terms.task == WorkTerms::kTrain ? WorkTerms::kTrial : work.terms.task;
    const std::size_t asked = work.sum->terms.shape.totals;
    const std::size_t size = task == WorkTerms::kMeasure    ? SummedAnswers::features_of(asked)
                             : task == WorkTerms::kEvaluate ? SummedAnswers::classes_of(asked)
                                                            : layout_->size();
    auto totals = SummedAnswers(task, size, options_.text("server.weighting") == "uniform").totals_of(answer);
    if (!totals) return answer_or_decline(work, totals.fault());
    return mask_vector(work, {{}, std::move(totals).value()});
  }

  CompressedUpdate mask_vector(const Assignment& work, const EncodedUpdate& vector) const {
    const SecureSumContext& sum = *work.sum;
    return answer_or_decline(
        work, sums_->mask(work.client, sum.terms, sum.invitation.bytes,
                          {sum.digest, vector.values, vector.bits, vector.totals, vector.fresh_noise}));
  }

  CompressedUpdate answer_or_decline(const Assignment& work, Result<secure_sum::Bytes> answer) const {
    if (!answer) return answer_with_blank_header(work, decline(answer.fault().reason, answer.fault().code));
    const auto held = std::make_shared<const secure_sum::Bytes>(std::move(answer).value());
    return answer_with_blank_header(work, {held, *held});
  }

  // Returns an answer whose header reveals nothing about the client's work.
  CompressedUpdate answer_with_blank_header(const Assignment& work, SharedBytes payload) const {
    if (work.terms.task != WorkTerms::kTrain) return {{}, {0, std::move(payload)}};
    return {{.sequence = static_cast<std::uint64_t>(work.round), .weight = 1},
            {layout_->size(), std::move(payload)}};
  }

  std::shared_ptr<SiteSums> sums_;
  std::unique_ptr<SummedForm> form_;
  std::unique_ptr<RoundEncoding> encoding_;
  SummedNotes notes_;
  AgreedSettings settings_;
};

}  // namespace

// Returns the client's residuals; zeros in its first round, or after the shards or the pruning have changed.
std::span<float> UpdateEncoder::residuals(ClientState* state, std::size_t floats) const {
  if (!keeps_state_) return {};
  if (state->compression.size() != floats) state->compression.assign(floats, 0.0F);
  return state->compression;
}

std::unique_ptr<UpdateEncoder> make_update_encoder(const Options& options,
                                                   std::shared_ptr<const ParameterLayout> layout,
                                                   const ShardPlan& plan, JourneySetup setup) {
  if (has_secure_aggregation(options)) return std::make_unique<SecureSumEncoder>(options, std::move(layout));
  return std::make_unique<CompressingEncoder>(options, std::move(layout), plan, std::move(setup));
}

}  // namespace gossamer
