#include "server/sums/sum_series.h"

#include <utility>

#include "core/settings/agreed_digest.h"
#include "privacy/sum_wire.h"

namespace gossamer {

SumSeries::SumSeries(const Options& options, const ParameterLayout& layout)
    : settings_(secure_sum::settings_of(options).value()),
      roster_(secure_sum::roster_of(options)),
      run_(agreed_digest(options)),
      agreed_(options, layout),
      patience_s_(options.real("cohort.deadline_s")) {}

void SumSeries::open_round(Round round) {
  next_ = {round, 0};
  polls_ = 0;
  digests_.open_round(round);
}

Result<secure_sum::Context> SumSeries::next_sum_terms(std::vector<ClientId> cohort, secure_sum::Shape shape,
                                                      std::uint32_t most_lost) const {
  auto context = settings_.context(run_, next_, std::move(cohort), shape);
  if (!context || context.value().terms().lost <= most_lost) return context;
  secure_sum::Terms terms = context.value().terms();
  terms.lost = most_lost;
  return secure_sum::Context::of(std::move(terms));
}

std::unique_ptr<SumExchange> SumSeries::begin_exchange(secure_sum::Context terms) {
  ++next_.number;
  return make_sum_exchange(std::move(terms), roster_);
}

Poll SumSeries::with_number_and_deadline(Poll poll) {
  poll.number = ++polls_;
  // A question to the second server gets no deadline, since that link has its own timeout.
  if (poll.task != WorkTerms::kUnmask) poll.patience_s = patience_s_;
  return poll;
}

secure_sum::Digest SumSeries::digest_of(const WorkTerms& terms, const Compressed& content,
                                        secure_sum::ByteSpan encoding) const {
  return request_digest(run_, terms, content.payload.bytes,
                        secure_sum::bytes_of(agreed_.with(scale_.bytes, encoding)));
}

void record_abandoned_sum(RoundView& view, const std::string& subject, const std::string& reason) {
  view.metrics.sums_given_up = view.metrics.sums_given_up.value_or(0) + 1;
  view.add_note("the secure aggregation of " + subject + " is given up: " + reason);
}

}  // namespace gossamer
