#include "engine/c/handle.h"

#include <algorithm>
#include <cmath>

#include "core/error.h"
#include "core/logging.h"
#include "core/named_metrics.h"
#include "core/site_report.h"
#include "privacy/privacy_plan.h"

namespace gossamer {
namespace {

CallError wrong_call(const std::string& what) { return {GOSSAMER_ERROR_CALL, what}; }

void check_result(const gossamer_result& result, gossamer_task task) {
  // A later minor version also accepts the sizes of the earlier ones.
  if (result.size != sizeof(gossamer_result))
    throw wrong_call("result.size = " + std::to_string(result.size) +
                     "; expected sizeof(gossamer_result) = " + std::to_string(sizeof(gossamer_result)));
  for (const auto& [name, count] : {std::pair{"examples", result.examples}, {"samples", result.samples}}) {
    if (count < 0 || count > SiteReport::kMostExamples)
      throw wrong_call("result." + std::string(name) + " = " + std::to_string(count) +
                       "; expected 0 to 2^32 - 1");
  }
  if (task != GOSSAMER_TRAIN && result.metric_count > 0)
    throw wrong_call("result.metrics: only training has named metrics; leave them out");
}

NamedMetrics metrics_of(const gossamer_result& result, double examples) {
  NamedMetrics all;
  for (const gossamer_metric& metric : array_of(result.metrics, result.metric_count, "result.metrics")) {
    if (metric.name == nullptr) throw wrong_call("a metric's name is null");
    const std::string subject = "metric " + std::string(metric.name);
    if (!std::isfinite(metric.weight) || metric.weight < 0)
      throw wrong_call(subject + ": weight = " + std::to_string(metric.weight) +
                       "; expected a number from 0 on");
    const double weight = metric.weight > 0 ? metric.weight : examples;
    if (!all.emplace(metric.name, MetricSum{metric.value * weight, weight}).second)
      throw wrong_call(subject + ": comes twice; expected each name once");
  }
  if (const auto refusal = refusal_of_names(all)) throw wrong_call(*refusal);
  return all;
}

Evaluation evaluation_of(const gossamer_result& result) {
  if (result.examples == 0) return {};
  if (std::isnan(result.accuracy) || result.accuracy < 0 || result.accuracy > 1)
    throw CallError(GOSSAMER_ERROR_VALUE,
                    "result.accuracy = " + std::to_string(result.accuracy) + "; expected 0 to 1");
  const auto examples = static_cast<double>(result.examples);
  return {result.loss * examples, result.accuracy * examples, result.examples};
}

void warn_of_rounding(RunTensors tensors) {
  const auto first = std::ranges::find(tensors, TensorType::f64, &TensorSpec::type);
  if (first == tensors.end()) return;
  log_warning("tensor " + first->name +
              " is F64; the run computes in float32, which keeps 24 of the 53 bits");
}

}  // namespace

template <class Step>
auto LoopHandle::or_end(Step step) {
  if (end_) std::rethrow_exception(end_);
  try {
    return step();
  } catch (const CallError&) {
    throw;
  } catch (...) {
    end_ = std::current_exception();
    throw;
  }
}

const gossamer_request& LoopHandle::next(std::int32_t timeout_ms) {
  using Clock = LoopRole::Clock;
  or_end([&] {
    if (last_.task == GOSSAMER_FINISHED) return;
    if (is_open_ && !called_off(shown_.id))
      throw wrong_call("request " + std::to_string(shown_.id) +
                       " is open; call gossamer_answer() or gossamer_fail()");
    const std::chrono::milliseconds wait(timeout_ms < 0 ? 1000 : timeout_ms);
    last_ = {};
    is_open_ = is_loaded_ = false;
    do last_ = role_->next(Clock::now() + wait);
    while (timeout_ms < 0 && last_.task == GOSSAMER_IDLE);

    is_open_ =
        last_.task == GOSSAMER_DECLARE || last_.task == GOSSAMER_TRAIN || last_.task == GOSSAMER_EVALUATE;
    knows_run_ = knows_run_ || last_.task == GOSSAMER_DECLARE;
    const bool shows_model = last_.task == GOSSAMER_DECLARE || !last_.model.values.empty();
    if (shows_model && views_.empty()) views_ = views_of(role_->tensors());
    shown_ = {shown_.id + 1,
              last_.task,
              last_.client,
              last_.round,
              shows_model ? views_.data() : nullptr,
              shows_model ? views_.size() : 0,
              last_.text.c_str(),
              last_.learning_rate,
              last_.steps,
              last_.seed};
  });
  return shown_;
}

void LoopHandle::load(std::uint64_t request, LoopTensors tensors) {
  require_last(request);
  if (last_.model.values.empty())
    throw wrong_call(
        "request " + std::to_string(request) + " has no model to load" +
        (last_.task == GOSSAMER_FINISHED ? "; a server sends it after a whole run, by its model.send" : ""));
  load_model(role_->tensors(), last_.model.values, tensors);
  is_loaded_ = true;
}

void LoopHandle::answer(std::uint64_t request, const gossamer_result& result) {
  require_open(request);
  check_result(result, last_.task);
  if (last_.task != GOSSAMER_DECLARE && !is_loaded_)
    throw wrong_call("request " + std::to_string(request) +
                     ": its model was not loaded; call gossamer_load() first");
  const LoopTensors tensors = array_of(result.tensors, result.tensor_count, "result.tensors");
  or_end([&] {
    if (last_.task == GOSSAMER_TRAIN) return answer_training(result, tensors);
    if (last_.task == GOSSAMER_EVALUATE) return role_->report(evaluation_of(result));
    role_->declare(tensors, result.examples);
    declared_examples_ = result.examples;
    warn_of_rounding(role_->tensors());
  });
  is_open_ = false;
}

void LoopHandle::answer_training(const gossamer_result& result, LoopTensors tensors) {
  const std::int64_t examples = result.examples > 0 ? result.examples : declared_examples_;
  Update update;
  update.info.weight = static_cast<double>(examples);
  update.info.samples = result.samples > 0 ? result.samples : examples;
  update.info.train_loss = result.loss;
  const bool is_private = privacy_plan(role_->options()).is_private();
  if (!is_private) set_named_metrics(update.info.notes, metrics_of(result, update.info.weight));
  try {
    update.values = difference_to(role_->tensors(), last_.model.values, tensors);
    if (!std::isfinite(result.loss))
      throw CallError(GOSSAMER_ERROR_VALUE,
                      "result.loss = " + std::to_string(result.loss) + "; expected a finite number");
  } catch (const CallError& error) {
    // A loop that ended on this error would tell the server that its data has made it diverge.
    if (error.status() != GOSSAMER_ERROR_VALUE || !is_private) throw;
    return role_->fail(error.what());
  }
  role_->submit(std::move(update));
}

void LoopHandle::fail(std::uint64_t request, const std::string& reason) {
  require_open(request);
  if (last_.task == GOSSAMER_DECLARE) {
    end_ = std::make_exception_ptr(RunError("the loop has declared no model: " + reason));
  } else {
    or_end([&] { role_->fail(reason); });
  }
  is_open_ = false;
}

bool LoopHandle::called_off(std::uint64_t request) {
  require_open(request);
  return last_.task != GOSSAMER_DECLARE && or_end([&] { return role_->called_off(); });
}

const char* LoopHandle::setting(const std::string& key) {
  if (!knows_run_) throw wrong_call(key + ": the run's keys are known from GOSSAMER_DECLARE on");
  const Options& options = role_->options();
  if (options.schema().find(key) == nullptr)
    throw CallError(GOSSAMER_ERROR_CONFIG,
                    key + ": unknown key; the nearest known one is " + options.schema().nearest(key));
  return settings_.insert(options.raw(key)).first->c_str();
}

void LoopHandle::require_last(std::uint64_t request) const {
  if (end_) std::rethrow_exception(end_);
  if (request == 0 || request != shown_.id)
    throw wrong_call("request " + std::to_string(request) +
                     ": expected the id of the last one from gossamer_next()");
}

void LoopHandle::require_open(std::uint64_t request) const {
  require_last(request);
  if (!is_open_) throw wrong_call("request " + std::to_string(request) + " has its answer, or needs none");
}

}  // namespace gossamer
