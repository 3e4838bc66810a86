#include "engine/c/results.h"

#include <algorithm>
#include <cmath>
#include <cstring>

#include "core/logging.h"
#include "core/metrics/metric_reductions.h"
#include "core/metrics/reported_loss.h"
#include "core/metrics/site_report.h"
#include "core/settings/run_kind.h"
#include "core/tensors/narrow_form.h"
#include "core/text/text.h"
#include "engine/c/loop_update.h"
#include "engine/c/update_parts.h"
#include "engine/rules/notices.h"
#include "privacy/privacy_plan.h"
#include "server/cohort/cohort_sampler.h"
#include "simulation/device_model.h"

namespace gossamer {
namespace {

NamedMetrics metrics_of(const Options& options, const gossamer_result& result, double examples) {
  const MetricReductions reductions(options);
  NamedMetrics all;
  for (const gossamer_metric& metric : checked_span(result.metrics, result.metric_count, "result.metrics")) {
    if (metric.name == nullptr) throw wrong_call_error("a metric's name is null");
    const std::string subject = "metric " + std::string(metric.name);
    if (!std::isfinite(metric.weight) || metric.weight < 0)
      throw wrong_call_error(subject + ": weight = " + std::to_string(metric.weight) +
                             "; expected a number from 0 on");
    double weight = metric.weight > 0 ? metric.weight : examples;
    if (reductions.of(metric.name) != Reduction::mean) weight = 1;
    if (!all.emplace(metric.name, MetricSum{metric.value * weight, weight}).second)
      throw wrong_call_error(subject + ": comes twice; expected each name once");
  }
  if (const auto refusal = error_in_metric_names(all)) throw wrong_call_error(*refusal);
  std::erase_if(all, [](const auto& metric) { return !std::isfinite(metric.second.mean()); });
  return all;
}

Evaluation evaluation_of(const Options& options, const LoopRequest& request, const gossamer_result& result) {
  Evaluation evaluation;
  // A client's evaluation of 0 examples has no weight, and is left empty. The server may omit the count.
  if (result.examples == 0 && request.client >= 0) return evaluation;
  evaluation.has_count = result.examples > 0;
  evaluation.has_loss = (result.missing & GOSSAMER_NO_LOSS) == 0;
  evaluation.has_accuracy = (result.missing & GOSSAMER_NO_ACCURACY) == 0;
  if (evaluation.has_accuracy && (std::isnan(result.accuracy) || result.accuracy < 0 || result.accuracy > 1))
    throw CallError(GOSSAMER_ERROR_VALUE, "accuracy = " + shortest(result.accuracy) + "; expected 0 to 1");
  evaluation.count = evaluation.has_count ? result.examples : 1;
  const auto examples = static_cast<double>(evaluation.count);
  if (evaluation.has_loss) evaluation.loss_sum = result.loss * examples;
  if (evaluation.has_accuracy) evaluation.correct = result.accuracy * examples;
  evaluation.metrics = metrics_of(options, result, examples);
  return evaluation;
}

double training_loss_of(const Options& options, const gossamer_result& result) {
  if ((result.missing & GOSSAMER_NO_LOSS) == 0) {
    if (std::isfinite(result.loss)) return result.loss == 0 ? 0.0 : result.loss;  // -0.0 means no loss
    throw CallError(GOSSAMER_ERROR_VALUE, "loss = " + shortest(result.loss) + "; expected a finite number");
  }
  const auto needed_by = [&](const std::string& key) {
    return wrong_call_error(key + " = " + options.text(key) + ": needs the training loss, which is missing");
  };
  if (compresses_with(options, UpdateMethod::esgd)) throw needed_by("compression.up");
  if (cohort_samplers().make(options)->listens()) throw needed_by("cohort.sampler");
  return kNoLoss;
}

void refuse_changed_batch_norm(RunTensors run, std::span<const float> update) {
  for (const TensorSpec& tensor : run) {
    if (is_running_mean(tensor) && tensor.offset + tensor.size <= update.size() &&
        std::ranges::any_of(update.subspan(tensor.offset, tensor.size),
                            [](float value) { return value != 0; }))
      throw ConfigError("the model: " + unfrozen_batch_norm_text(tensor) +
                        "; use group norm, or keep that layer in eval() at public statistics");
  }
}

void set_update(const LoopRole& role, LoopRequest& request, const gossamer_result& result, bool is_private,
                LoopAnswer& answer) {
  const std::int64_t examples = result.examples > 0 ? result.examples : request.examples;
  if (examples == 0 && !request.lots)
    throw wrong_call_error("the client's number of examples is missing; give it with the update");
  Update update;
  update.info.weight = static_cast<double>(examples);
  answer.has_samples = result.samples > 0;
  update.info.samples = answer.has_samples ? result.samples
                                           : samples_of_work(examples, request.steps,
                                                             role.options().integer("client.local_epochs"),
                                                             role.options().integer("client.batch_size"));
  if (!is_private)
    set_named_metrics(update.info.notes, metrics_of(role.options(), result, update.info.weight));
  const UpdateParts parts(role.options(), role.tensors(), result);
  LoopUpdate trained(role.tensors(), request,
                     checked_span(result.tensors, result.tensor_count, "result.tensors"),
                     !parts.is_partial() && has_narrow_updates(role.options(), role.tensors()));
  if (!request.lots) update.info.train_loss = training_loss_of(role.options(), result);
  answer.has_change = trained.write(update);
  // A resumed run keeps the rules with which it began.
  if (is_private && (request.round == 1 || !role.options().flag("run.resume")))
    refuse_changed_batch_norm(role.tensors(), update.values);
  parts.add_to(update);
  answer.content = std::move(update);
}

}  // namespace

gossamer_result result_in_current_version(const gossamer_result* given) {
  constexpr std::size_t kFirstSize = offsetof(gossamer_result, state);    // size in version 1.0
  constexpr std::size_t kSecondSize = offsetof(gossamer_result, weight);  // size up to 1.5
  std::size_t size = 0;
  std::memcpy(&size, given, sizeof size);
  if (size != sizeof(gossamer_result) && size != kFirstSize && size != kSecondSize)
    throw wrong_call_error("result.size = " + std::to_string(size) +
                           "; expected sizeof(gossamer_result) = " + std::to_string(sizeof(gossamer_result)));
  gossamer_result result{};
  std::memcpy(&result, given, size);
  for (const auto& [name, count] : {std::pair{"examples", result.examples}, {"samples", result.samples}}) {
    if (count < 0 || count > SiteReport::kMostExamples)
      throw wrong_call_error("result." + std::string(name) + " = " + std::to_string(count) +
                             "; expected 0 to 2^32 - 1");
  }
  if (result.missing > (GOSSAMER_NO_LOSS | GOSSAMER_NO_ACCURACY))
    throw wrong_call_error("result.missing = " + std::to_string(result.missing) +
                           "; expected the bits GOSSAMER_NO_LOSS and GOSSAMER_NO_ACCURACY");
  if (result.state == nullptr && result.state_size > 0) throw wrong_call_error("result.state is null");
  return result;
}

LoopAnswer answer_from_result(const LoopRole& role, LoopRequest& request, const gossamer_result& result) {
  LoopAnswer answer;
  if (result.state != nullptr) {
    if (request.client < 0) throw wrong_call_error("result.state: only a client has a state; leave it out");
    answer.state.emplace(static_cast<const char*>(result.state), result.state_size);
  }
  if (request.task == GOSSAMER_EVALUATE) {
    answer.content = evaluation_of(role.options(), request, result);
    return answer;
  }
  const bool is_private = privacy_plan(role.options()).is_private();
  try {
    set_update(role, request, result, is_private, answer);
  } catch (const CallError& error) {
    // In a private run, turn an invalid value into a failed update. If the loop ended on the error, the
    // server would learn that its data made it diverge.
    if (error.status() != GOSSAMER_ERROR_VALUE || !is_private) throw;
    return {Fault{FaultKind::failed, error.what()}};
  }
  return answer;
}

void ZeroUpdateWarner::add(const LoopRequest& request, bool has_change) {
  if (has_warned_ || has_change_ || request.learning_rate == 0) return;
  has_change_ = has_change;
  round_ = request.round;
}

void ZeroUpdateWarner::end_round() {
  if (round_ > 0 && !has_change_) {
    has_warned_ = true;
    log_warning("round " + std::to_string(round_) +
                ": training has changed no parameter. Likely causes: the optimizer belongs to another copy "
                "of the model, a trainer that is reused has finished already, the model that is submitted "
                "is not the trained one, or the learning rate is too small");
  }
  round_ = 0;
  has_change_ = false;
}

}  // namespace gossamer
