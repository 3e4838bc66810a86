#include <cmath>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "client/replica.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "datasets/preparation/shared_scale.h"

namespace gossamer {
namespace {

// A mean and a variance give away the values of fewer rows.
constexpr int kLeastSummedRows = 3;

// Rounds away from 0 to four significant bits, since an extreme value is one row's.
float rounded_outwards(float value) {
  int exponent = 0;
  const float digits = std::ceil(std::ldexp(std::frexp(std::abs(value), &exponent), 4));
  const float rounded = std::copysign(std::ldexp(digits, exponent - 4), value);
  return std::isfinite(rounded) ? rounded : value;
}

// Answers an evaluation request (server.evaluate = clients).
CompressedUpdate report_evaluation(Replica& replica, const Assignment& work, bool hides_rows) {
  SiteReport report = replica.evaluate(work);
  if (hides_rows && replica.is_site && report.rows < kLeastSummedRows) report.evaluation = {};
  CompressedUpdate answer;
  answer.info.notes.set(AccuracyReport::of(report.evaluation));
  set_named_metrics(answer.info.notes, report.evaluation.metrics);
  answer.content.payload = SharedBytes::of(report.encode());
  return answer;
}

// Answers data.standardize = shared: first reports the client's feature sums, then accepts the agreed scale.
Result<CompressedUpdate> agree_on_scale(const Replica& replica, const Assignment& question, bool hides_rows) {
  const SharedScale* const scale = replica.data().shared_scale();
  if (scale == nullptr) return malformed("asked for a scale of features, which are not scaled together here");
  CompressedUpdate answer;
  if (question.terms.task == WorkTerms::kMeasure) {
    FeatureSums sums = scale->measure(question.client);
    if (hides_rows && (replica.is_site || sums.examples() >= kLeastSummedRows))
      sums.drop_below(kLeastSummedRows);
    answer.content = sums.encode();
    return answer;
  }
  std::vector<float> values(question.content.size() / sizeof(float));
  if (!values.empty())
    std::memcpy(values.data(), question.content.bytes.data(), values.size() * sizeof(float));
  if (!scale->settle(values)) return malformed("a scale that does not fit the features here");
  return answer;
}

// Answers a calibration request with the activation ranges (quantization.method).
CompressedUpdate report_activation_ranges(Replica& replica, const Assignment& work,
                                          std::int64_t most_examples, bool hides_rows) {
  std::vector<ValueRange> ranges = replica.calibrate(work, most_examples);
  for (ValueRange& range : ranges) {
    const auto [low, high] = range;
    if (hides_rows) range = {rounded_outwards(low), rounded_outwards(high)};
  }
  ByteBuffer bytes(ranges.size() * sizeof(ValueRange));
  std::memcpy(bytes.data(), ranges.data(), bytes.size());
  CompressedUpdate answer;
  answer.content.payload = SharedBytes::of(std::move(bytes));
  return answer;
}

// Answers a line-search trial (lbfgs, conjugate_gradient). Overflow from a long step is not a client fault.
Result<CompressedUpdate> answer_line_search_trial(Replica& replica, Assignment trial) {
  trial.terms.steps = 0;  // in a trial `steps` numbers the server's question, and is no step count
  auto update = replica.train(trial);
  if (!update) {
    if (update.fault().code != FailureCode::diverged) return update.fault();
    return CompressedUpdate{};
  }
  return CompressedUpdate{update.value().info,
                          as_they_are(SharedFloats::of(std::move(update.value().values)))};
}

}  // namespace

void add_phase_handlers(Journey& journey, const Options& options, Replica& replica) {
  // Without data.own the server has all rows anyway, and of a secure sum it reads no part.
  const bool hides_rows = options.schema().find("data.own") != nullptr && options.flag("data.own") &&
                          !has_secure_aggregation(options);
  journey.handle(WorkTerms::kEvaluate, {.subject = "an evaluation",
                                        .reads_state = true,
                                        .answer = [&replica, hides_rows](const Assignment& work) {
                                          return report_evaluation(replica, work, hides_rows);
                                        }});
  for (const std::int64_t task : {WorkTerms::kMeasure, WorkTerms::kScale}) {
    journey.handle(task, {.subject = "a scale of features",
                          .takes_model = false,
                          .answer = [&replica, hides_rows](const Assignment& question) {
                            return agree_on_scale(replica, question, hides_rows);
                          }});
  }
  if (!range_tensors(*replica.model().layout()).empty()) {
    journey.handle(WorkTerms::kCalibrate,
                   {.subject = "ranges for 8 bits",
                    .reads_state = true,
                    .answer = [&replica, hides_rows,
                               most = options.integer("quantization.examples")](const Assignment& work) {
                      return report_activation_ranges(replica, work, most, hides_rows);
                    }});
  }
  if (!has_line_search(options)) return;
  journey.handle(WorkTerms::kTrial,
                 {.subject = "a trial point", .answer = [&replica](const Assignment& trial) {
                    return answer_line_search_trial(replica, trial);
                  }});
}

}  // namespace gossamer
