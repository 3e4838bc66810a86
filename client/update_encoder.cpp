#include "client/update_encoder.h"

#include <string>
#include <utility>

#include "compression/pruning/packing.h"
#include "core/line_search.h"
#include "core/logging.h"
#include "privacy/summed_answers.h"

namespace gossamer {
namespace {

SharedBytes answer_or_decline(Result<secure_sum::Bytes> answer) {
  if (!answer) return decline(answer.fault().reason);
  const auto held = std::make_shared<const secure_sum::Bytes>(std::move(answer).value());
  return {held, *held};
}

}  // namespace

Summing::Summing(const Options& options, const ParameterLayout& layout, std::shared_ptr<SiteSums> sums)
    : sums_(std::move(sums)),
      form_(make_summed_form(options, layout)),
      encoding_(make_round_encoding(options, form_->layout())),
      notes_(options),
      settings_(options, layout),
      floats_(layout.size()),
      has_line_search_(has_line_search(options)),
      uniform_weights_(options.text("server.weighting") == "uniform") {}

void Summing::use(const Options& options, const ParameterLayout& layout,
                  std::shared_ptr<const Packing> packing) {
  packing_ = std::move(packing);
  form_ = make_summed_form(options, packing_ ? *packing_->layout() : layout);
  encoding_ = make_round_encoding(options, form_->layout());
}

SharedBytes Summing::step(const Assignment& question) const {
  return answer_or_decline(sums_->answer(question.client, question.content.bytes));
}

Result<std::shared_ptr<const SummedWork>> Summing::begin(const Assignment& work, const SumRequest& request,
                                                         secure_sum::ByteSpan content) const {
  auto open = sums_->terms(work.client, work.round, request.invitation.bytes);
  if (!open) return open.fault();
  secure_sum::Terms& terms = open.value();
  const SumRound round{work.round, static_cast<std::uint32_t>(terms.cohort.size()), terms.colluding,
                       terms.lost, request.bounds};
  secure_sum::Bytes encoding;
  if (is_encoded(work)) {
    if (auto fault = encoding_->refuse(round)) return *fault;
    encoding = encoding_->settings(request.bounds);
    // Otherwise a lying server could give each client a mask of its own, and find its values in the sum.
    if (packing_) encoding.insert(encoding.end(), packing_->id().begin(), packing_->id().end());
  }
  const SharedBytes scale = work.terms.task == WorkTerms::kMeasure ? SharedBytes() : sums_->scale();
  const secure_sum::Digest settings = settings_.with(scale.bytes, encoding);
  const secure_sum::Digest digest =
      request_digest(terms.run, work.terms, content, secure_sum::bytes_of(settings));
  return std::make_shared<const SummedWork>(SummedWork{std::move(terms), digest, round, request.invitation});
}

SharedBytes Summing::mask(const Assignment& work, PrivateUpdate update, std::span<float> residuals) const {
  update.bring_to_host();
  if (!is_encoded(work))
    return mask(work, CompressedUpdate{update.info, as_they_are(SharedFloats::of(std::move(update.values)))});
  if (packing_) update.values = packing_->mask()->pack(update.values);
  EncodedUpdate vector = encoding_->encode(form_->pack(std::move(update.values), residuals, work.round),
                                           update.info, work.sum->round);
  notes_.append(update.info, vector.totals, work.sum->terms.shape.totals);
  return mask(work, vector);
}

SharedBytes Summing::mask(const Assignment& question, const CompressedUpdate& answer) const {
  const std::int64_t task =
      question.terms.task == WorkTerms::kTrain ? WorkTerms::kTrial : question.terms.task;
  const std::size_t asked = question.sum->terms.shape.totals;
  const std::size_t size = task == WorkTerms::kMeasure    ? SummedAnswers::features_of(asked)
                           : task == WorkTerms::kEvaluate ? SummedAnswers::classes_of(asked)
                                                          : floats_;
  auto totals = SummedAnswers(task, size, uniform_weights_).totals_of(answer);
  if (!totals) return decline(totals.fault().reason);
  return mask(question, EncodedUpdate{{}, std::move(totals).value()});
}

// A line search needs exact gradients, so they travel as the answers to its trials do.
bool Summing::is_encoded(const Assignment& work) const noexcept {
  return work.terms.task == WorkTerms::kTrain && !has_line_search_;
}

SharedBytes Summing::mask(const Assignment& work, const EncodedUpdate& vector) const {
  const SummedWork& sum = *work.sum;
  return answer_or_decline(
      sums_->mask(work.client, sum.terms, sum.invitation.bytes,
                  {sum.digest, vector.values, vector.bits, vector.totals, vector.fresh_noise}));
}

Fault concealed(const Fault& failure, const Assignment& work) {
  log_warning(failure.reason);
  return {failure.kind, "client " + std::to_string(work.client) + ", round " + std::to_string(work.round) +
                            ": its work failed; with secure aggregation only its own log has the reason"};
}

}  // namespace gossamer
