// gossamer_serve(): runs serve() on a thread, whose calls of its host become the loop's requests.
#include <atomic>
#include <condition_variable>
#include <deque>
#include <exception>
#include <mutex>
#include <stdexcept>
#include <thread>
#include <utility>

#include "core/error.h"
#include "engine/c/role.h"
#include "engine/serve.h"
#include "engine/tensor_server.h"

namespace gossamer {
namespace {

class ServerRole final : public LoopRole {
 public:
  ServerRole(Options given, bool evaluates) : options_(std::move(given)), evaluates_(evaluates) {}

  ~ServerRole() override {
    publish([&] { is_stopping_ = true; });
  }

  LoopRequest next(Clock::time_point deadline) override {
    if (!layout_) return {.task = GOSSAMER_DECLARE};
    std::unique_lock lock(mutex_);
    if (!changed_.wait_until(lock, deadline, [&] { return !requests_.empty() || failure_; })) return {};
    if (requests_.empty()) std::rethrow_exception(failure_);
    LoopRequest request = std::move(requests_.front());
    requests_.pop_front();
    return request;
  }

  void declare(LoopTensors tensors, std::int64_t) override {
    RunSetup setup{.options = options_};
    if (options_.text("model.initial").empty())
      setup.initial = std::make_shared<const Parameters>(declared_model(tensors));
    if (evaluates_) setup.evaluate = [this](const Parameters& model) { return have_evaluated(model); };
    setup.stop_requested = [this] { return is_stopping_.load(); };
    setup.recorded = [this](const RoundMetrics& metrics) {
      request({.task = GOSSAMER_RECORDED, .round = metrics.round, .text = to_json(metrics)});
    };
    set_up_tensor_server(setup);
    const ParameterLayout& layout = *setup.initial->layout;
    if (declared_layout(layout.tensors(), tensors).fingerprint() != layout.fingerprint())
      throw CallError(GOSSAMER_ERROR_TENSOR,
                      "the frozen tensors have other values here than in model.initial");
    options_ = setup.options;
    layout_ = setup.initial->layout;
    thread_ = std::jthread([this, own = std::move(setup)]() mutable { run(own); });
  }

  void report(const Evaluation& evaluation) override {
    publish([&] { evaluation_ = evaluation; });
  }

  void fail(const std::string& reason) override {
    publish([&] { evaluation_ = Fault{FaultKind::failed, reason}; });
  }

  void submit(Update) override { throw std::logic_error("a server has asked for training"); }
  bool called_off() override { return false; }
  const Options& options() const override { return options_; }
  RunTensors tensors() const override { return layout_ ? RunTensors(layout_->tensors()) : RunTensors(); }

 private:
  template <class Change>
  void publish(Change change) {
    const std::scoped_lock lock(mutex_);
    change();
    changed_.notify_all();
  }

  // The following three are called on the run's thread.
  void request(LoopRequest request) {
    publish([&] { requests_.push_back(std::move(request)); });
  }

  Evaluation have_evaluated(const Parameters& model) {
    request({.task = GOSSAMER_EVALUATE, .model = SharedFloats::of(model.values)});
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return evaluation_ || is_stopping_; });
    const std::optional<Result<Evaluation>> answer = std::exchange(evaluation_, std::nullopt);
    if (!answer) throw RunError("the server was closed during an evaluation");
    if (!answer->ok()) throw RunError("the server's evaluation has failed: " + answer->fault().reason);
    return answer->value();
  }

  void run(RunSetup& setup) noexcept {
    try {
      ServerWatch watch;
      watch.listening = [&](const std::string& endpoint, const std::filesystem::path&) {
        request({.task = GOSSAMER_LISTENING, .text = endpoint});
      };
      LoopRequest finished{.task = GOSSAMER_FINISHED};
      if (const std::optional<RunResult> result = serve(setup, watch)) {
        finished.round = result->model.version;
        finished.model = result->model.values;
        finished.text = result->summary.stopped_by;
      }
      request(std::move(finished));
    } catch (...) {
      publish([&] { failure_ = std::current_exception(); });
    }
  }

  Options options_;  // as given, until the model is declared
  bool evaluates_;
  std::shared_ptr<const ParameterLayout> layout_;

  std::mutex mutex_;  // for the changes of these five
  std::condition_variable changed_;
  std::atomic<bool> is_stopping_ = false;
  std::deque<LoopRequest> requests_;
  std::optional<Result<Evaluation>> evaluation_;
  std::exception_ptr failure_;

  std::jthread thread_;  // last, so that it ends first
};

}  // namespace

std::unique_ptr<LoopRole> make_server_role(Options given, bool evaluates) {
  return std::make_unique<ServerRole>(std::move(given), evaluates);
}

}  // namespace gossamer
