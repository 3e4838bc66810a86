// Runs a server or a simulation on a thread, and turns its callbacks into requests to the loop.
#include "engine/c/hosting_role.h"

#include <atomic>
#include <thread>
#include <utility>

#include "core/error.h"
#include "core/settings/stored_values.h"
#include "core/settings/strategy_rules.h"
#include "core/system/file_mapping.h"
#include "core/tensors/safetensors.h"
#include "engine/c/loop_strategy.h"
#include "engine/c/questions.h"
#include "server/coordinator.h"

namespace gossamer {
namespace {

// Returns the checksum of the run that is resumed, or else of model.initial; empty if there is none.
std::string stored_frozen_checksum(const Options& options) {
  if (auto stored = stored_value(options, kFrozenChecksumKey)) return *stored;
  const std::string& initial = options.text("model.initial");
  if (!initial.ends_with(".safetensors")) return "";
  const FileMapping file(initial);
  return parse_safetensors(initial, file.text()).metadata["gossamer_frozen"];
}

class HostingRole final : public LoopRole {
 public:
  HostingRole(Options given, bool evaluates, HostedRun hosted)
      : options_(std::move(given)), evaluates_(evaluates), hosted_(std::move(hosted)) {
    queue_.push_notice({.task = GOSSAMER_DECLARE});
  }

  ~HostingRole() override {
    is_stopping_ = true;
    queue_.call_off();
  }

  LoopRequest next(Clock::time_point deadline) override { return queue_.pop(deadline); }

  void declare(LoopTensors tensors, std::int64_t) override {
    RunSetup setup{.options = options_};
    if (has_questions_)
      set_up_questions(setup);
    else if (options_.text("model.initial").empty())
      setup.initial = std::make_shared<const Parameters>(
          declared_model(tensors, strategy_ && !strategy_->extras().empty()));
    std::string frozen = check_frozen_checksum(options_.text(kFrozenChecksumKey), tensors);
    if (const std::string stored = stored_frozen_checksum(options_);
        !stored.empty() && stored != frozen && stored == frozen_checksum(tensors, /*with_unused=*/true))
      frozen = stored;
    if (!frozen.empty()) setup.options.set(kFrozenChecksumKey, frozen);
    if (evaluates_) setup.evaluate = [this](const Parameters& model) { return evaluate_in_loop(model); };
    setup.stop_requested = [this] { return is_stopping_.load(); };
    setup.recorded = [this](const RoundMetrics& metrics) {
      queue_.push_notice({.task = GOSSAMER_RECORDED, .round = metrics.round, .text = to_json(metrics)});
    };
    if (strategy_) {
      setup.strategy = &*strategy_;
      setup.extras = strategy_->extras();
      setup.options.set(kStrategyKey, strategy_->setting());
    }
    hosted_.set_up(setup);
    const ParameterLayout& layout = *setup.initial->layout;
    if (strategy_) strategy_->set_run(setup.options, layout);
    if (!has_questions_ && declared_layout(layout.tensors(), tensors).fingerprint() != layout.fingerprint())
      throw CallError(GOSSAMER_ERROR_TENSOR,
                      "the frozen tensors have other values here than in model.initial");
    options_ = setup.options;
    layout_ = setup.initial->layout;
    thread_ = std::jthread([this, own = std::move(setup)]() mutable { run(own); });
  }

  void answer(const LoopRequest& request, LoopAnswer answer) override {
    queue_.answer(request.ticket, std::move(answer));
  }

  bool called_off(const LoopRequest& request) override { return queue_.is_called_off(request.ticket); }

  void stop() override {
    is_stopping_ = true;
    if (!layout_) {
      queue_.push_notice({.task = GOSSAMER_FINISHED, .text = "signal"});
    } else if (hosted_.stop_calls_off && !strategy_) {
      // With a strategy nothing is cancelled, since the last checkpoint needs the strategy's answers.
      queue_.call_off();
    } else {
      queue_.wake();
    }
  }

  bool allows_several_requests() const override { return hosted_.allows_several; }
  void batch(Batching batching) override { queue_.set_batching(batching); }
  std::string state_of_client(ClientId client) const override { return hosted_.state_of_client(client); }
  void use_strategy(std::uint32_t parts, LoopTensors extras) override {
    if (layout_) throw wrong_call_error("the model is declared; call gossamer_strategy() before");
    if (has_questions_) throw wrong_call_error("a run of questions has no strategy");
    strategy_.emplace(queue_, parts, extras);
  }
  void use_questions() override {
    if (strategy_) throw wrong_call_error("a run of questions has no strategy");
    has_questions_ = true;
  }
  std::optional<int> descriptor() const override { return queue_.descriptor(); }
  const Options& options() const override { return options_; }
  RunTensors tensors() const override { return layout_ ? RunTensors(layout_->tensors()) : RunTensors(); }

 private:
  // Lends the model to the loop, and waits for its evaluation. Called on the run's thread, like run().
  Evaluation evaluate_in_loop(const Parameters& model) {
    LoopAnswer answer =
        queue_.wait(queue_.ask({.task = GOSSAMER_EVALUATE, .model = {nullptr, model.values}}));
    if (const auto* fault = std::get_if<Fault>(&answer.content))
      throw RunError("the server's evaluation has failed: " + fault->reason);
    if (auto* evaluation = std::get_if<Evaluation>(&answer.content)) return std::move(*evaluation);
    return {.has_loss = false, .has_accuracy = false};
  }

  void run(RunSetup& setup) noexcept {
    try {
      if (has_questions_) setup.coordinator = [&] { return make_question_coordinator(setup, queue_); };
      LoopRequest finished{.task = GOSSAMER_FINISHED};
      if (const std::optional<RunResult> result = hosted_.run(setup, queue_)) {
        finished.round = result->model.version;
        finished.model = result->model.values;
        finished.text = result->summary.stopped_by;
        finished.folder = result->folder.string();
      }
      queue_.call_off();
      queue_.push_notice(std::move(finished));
    } catch (...) {
      queue_.call_off();
      queue_.fail(std::current_exception());
    }
  }

  Options options_;  // as given, until the model is declared
  bool evaluates_;
  bool has_questions_ = false;
  HostedRun hosted_;
  std::shared_ptr<const ParameterLayout> layout_;
  std::atomic<bool> is_stopping_ = false;
  RequestQueue queue_;
  std::optional<LoopStrategy> strategy_;
  std::jthread thread_;  // declared last, so that it is joined first
};

}  // namespace

std::unique_ptr<LoopRole> make_hosting_role(Options given, bool evaluates, HostedRun hosted) {
  return std::make_unique<HostingRole>(std::move(given), evaluates, std::move(hosted));
}

}  // namespace gossamer
