// gossamer_join(): asks for the run's description, lets the loop declare its model, and steps a session.
#include <algorithm>
#include <atomic>
#include <future>
#include <thread>
#include <utility>

#include "client/client_session.h"
#include "client/loop_state.h"
#include "comms/final_model.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/skip.h"
#include "core/text.h"
#include "engine/adoption.h"
#include "engine/c/role.h"
#include "engine/configuration.h"
#include "engine/foreign_loop.h"
#include "engine/limits.h"
#include "engine/rules/notices.h"
#include "engine/security.h"
#include "engine/server_connection.h"
#include "engine/site_privacy.h"

namespace gossamer {
namespace {

constexpr const char* kStopped = "its loop has stopped";

void check_joining(const Options& options, bool evaluates) {
  check_foreign_loop(options, {.side = ForeignLoop::Side::client, .evaluates = evaluates});
  if (const std::string& out = options.text("model.out"); !out.empty())
    throw ConfigError("model.out = " + out + ": the loop loads the final model at the end; leave it out");
  if (options.text("server.evaluate") == "clients" && options.text("data.target") == "number")
    throw ConfigError(
        "server.evaluate = clients: a loop reports an accuracy, which data.target = number does not have; "
        "use server or never");
  if (options.integer("client.id") >= 0) return;
  if (options.text("topology.name") == "tree")
    throw ConfigError(
        "client.id = -1: topology.name = tree needs it to find a client's aggregator; give one");
  if (!options.text("client.state_dir").empty())
    throw ConfigError("client.id = -1: client.state_dir keeps the state under a client's id; give one");
}

// The shapes fit also if a loop prepares its examples otherwise than the built-in clients do.
void announce_preparation(const Options& options) {
  std::vector<std::string> keys;
  for (const char* key : {"data.columns", "data.classes", "data.merge_classes", "data.standardize",
                          "data.standardize_target", "data.mean", "data.deviation"}) {
    if (options.changed(key)) keys.emplace_back(key);
  }
  if (!keys.empty()) log_info("the loop has to prepare its examples by the run's " + joined(keys));
}

void warn_of_unchecked_frozen(const Options& options, RunTensors run, LoopTensors loop) {
  const auto here = std::ranges::count(loop, GOSSAMER_FROZEN, &gossamer_tensor::role);
  if (!options.text(kFrozenChecksumKey).empty()) {
    if (here == 0)
      log_warning("the run has frozen tensors, and this loop declares none; nothing compares them");
  } else if (here > std::ranges::count(run, TensorRole::frozen, &TensorSpec::role)) {
    log_warning("this loop has frozen tensors that the server does not know; nothing compares them");
  }
}

ZmqClientSettings link_settings(const Options& options, const RunDescription& run) {
  ZmqClientSettings settings;
  settings.connect = options.text("server.connect");
  settings.keys = client_keys(options);
  settings.limits = zmq_limits(options, run.max_payload);
  return settings;
}

SessionSettings session_settings(const Options& options, const ServerConnection& connection) {
  const std::int64_t id = options.integer("client.id");
  return {.clients = {id < 0 ? kUnassignedClient : id},
          .patience = std::chrono::ceil<std::chrono::seconds>(patience(options, "client.server_timeout_s")),
          .reach = connection.reach};
}

// A client from its declaration on.
struct Membership {
  Membership(const Options& options, const RunDescription& run, std::shared_ptr<const ParameterLayout> layout,
             double examples)
      : journey(options, std::move(layout), {.trainer_keeps_state = true}),
        host(options, journey, {.examples = [examples](ClientId) { return examples; }}),
        connection(connect_to_server(options, link_settings(options, run))),
        inbox(*connection.transport),
        session(host, inbox, session_settings(options, connection)) {
    if (!keeps_state(options)) host.states().expect_no_state();
  }

  Journey journey;
  ClientHost host;
  ServerConnection connection;
  ModelInbox inbox;
  ClientSession session;
};

class ClientRole final : public LoopRole {
 public:
  ClientRole(Options given, bool evaluates) : options_(std::move(given)), evaluates_(evaluates) {
    check_joining(options_, evaluates_);
    static_cast<void>(client_keys(options_));  // a missing file is reported at once
    // On a thread, since the caller's time-outs may be shorter than one question takes.
    asking_ = std::async(std::launch::async, [this, site = options_] {
      return ask_server(site, [this] { return is_closing_.load(); });
    });
  }

  ~ClientRole() override {
    is_closing_ = true;
    try {
      if (member_) member_->session.leave("its loop has ended");
    } catch (const std::exception&) {  // the server notices the lost connection
    }
  }

  LoopRequest next(Clock::time_point deadline) override {
    if (!member_)
      return is_closing_ ? LoopRequest{.task = GOSSAMER_FINISHED, .text = kStopped} : describe(deadline);
    if (skip_due_) {
      std::this_thread::sleep_until(std::min(deadline, *skip_due_));
      if (Clock::now() < *skip_due_) return {};
      skip_due_.reset();
      member_->session.submit(*work_, skipped());
    }
    work_.reset();  // the next model may take its memory
    try {
      work_ = member_->session.next(deadline);
    } catch (const Error&) {
      member_.reset();  // no farewell to a server that is gone
      throw;
    }
    if (!work_) return member_->session.end() ? finish() : LoopRequest{};
    LoopRequest request = request_for(options_, *work_);
    request.examples = examples_;
    return request;
  }

  void declare(LoopTensors tensors, std::int64_t examples) override {
    auto layout = std::make_shared<const ParameterLayout>(declared_layout(run_.tensors, tensors));
    if (layout->fingerprint() != run_.layout_fingerprint)
      throw CallError(GOSSAMER_ERROR_TENSOR, "the frozen tensors have other values here than in the run");
    if (!options_.text(kFrozenChecksumKey).empty()) check_frozen(options_, frozen_checksum(tensors));
    warn_of_unchecked_frozen(options_, run_.tensors, tensors);
    examples_ = examples;
    announce_privacy(options_, *layout);
    log_info(accepted_guarantee(options_));
    member_ = std::make_unique<Membership>(options_, run_, std::move(layout), static_cast<double>(examples));
    if (evaluates_)
      member_->journey.handle(WorkTerms::kEvaluate, {.subject = "an evaluation", .reads_state = true});
  }

  void answer(const LoopRequest&, LoopAnswer answer) override {
    ClientSession& session = member_->session;
    // Work that is dropped must not change the state.
    if (answer.state && !session.called_off(*work_))
      keep(*answer.state, std::holds_alternative<Update>(answer.content));
    if (auto* update = std::get_if<Update>(&answer.content)) {
      has_skipped_ = false;
      session.submit(*work_, std::move(*update));
    } else if (const auto* skipping = std::get_if<Skip>(&answer.content)) {
      skip(*skipping);
    } else if (const auto* evaluation = std::get_if<Evaluation>(&answer.content)) {
      session.reply(*work_, evaluation_answer(*evaluation));
    } else {
      fail(std::get<Fault>(answer.content).reason);
    }
  }

  bool called_off(const LoopRequest&) override { return member_->session.called_off(*work_); }

  void stop() override {
    is_closing_ = true;
    if (member_) member_->session.leave(kStopped);
  }

  bool allows_several() const override { return false; }
  std::optional<int> descriptor() const override { return std::nullopt; }
  const Options& options() const override { return options_; }
  RunTensors tensors() const override { return run_.tensors; }

 private:
  LoopRequest describe(Clock::time_point deadline) {
    if (asking_.wait_until(deadline) != std::future_status::ready) return {};
    std::optional<RunDescription> run = asking_.get();
    if (!run) throw RunError("server.connect = " + options_.text("server.connect") + ": " + kNoDescription);
    run_ = *std::move(run);
    options_ = adopt(options_, run_);
    check_joining(options_, evaluates_);
    resolve(options_, RunsIn::zmq);
    check_joining(options_, evaluates_);  // presets count too
    check_agreement(options_, ParameterLayout(run_.tensors), run_);
    announce_preparation(options_);
    return {.task = GOSSAMER_DECLARE, .client = options_.integer("client.id")};
  }

  void keep(const std::string& state, bool has_update) {
    if (state == loop_state(*work_->state)) return;
    set_loop_state(*work_->state, state);
    StateKeeper& states = member_->host.states();
    states.note_use();
    if (!has_update) states.after_training(work_->client, work_->round, true);
  }

  void skip(const Skip& skipping) {
    if (work_->terms.task != WorkTerms::kTrain) {
      member_->session.reply(*work_, skipped());
      return;
    }
    if (skipping.error) log_warning(located(work_->client, work_->round, *skipping.error));
    // An asynchronous server asks again at once, and would send its model as fast as the link allows.
    const std::string& mode = options_.text("sync.mode");
    const bool is_asked_at_once = (mode == "async" || mode == "buffered") && !member_->journey.is_private();
    if (std::exchange(has_skipped_, true) && is_asked_at_once) {
      skip_due_ = Clock::now() + std::chrono::seconds(1);
    } else {
      member_->session.submit(*work_, skipped());
    }
  }

  void fail(const std::string& reason) {
    const Fault fault{FaultKind::failed, located(work_->client, work_->round, reason)};
    if (work_->terms.task == WorkTerms::kTrain) {
      member_->session.submit(*work_, fault);
    } else {
      member_->session.reply(*work_, fault);
    }
  }

  LoopRequest finish() const {
    const ClientSession& session = member_->session;
    if (session.is_out()) throw RunError("this client is out of the run");
    LoopRequest request{.task = GOSSAMER_FINISHED, .text = *session.end()};
    if (session.clients().front() != kUnassignedClient) request.client = session.clients().front();
    if (const auto& frame = member_->inbox.final_model()) {
      const auto model = decode_final_model(*frame, member_->journey.layout().size());
      if (!model) throw RunError("the server's final model is invalid: " + model.fault().reason);
      request.model = model.value().values;
      request.round = model.value().version;
    }
    return request;
  }

  Options options_;  // as given, until the run is described
  bool evaluates_;
  std::atomic<bool> is_closing_ = false;
  std::future<std::optional<RunDescription>> asking_;  // its destructor waits for the thread
  RunDescription run_;
  std::int64_t examples_ = 0;  // as declared
  std::unique_ptr<Membership> member_;
  std::optional<Assignment> work_;
  bool has_skipped_ = false;                   // the last training
  std::optional<Clock::time_point> skip_due_;  // when the server is told that work_ is skipped
};

}  // namespace

std::unique_ptr<LoopRole> make_client_role(Options given, bool evaluates) {
  return std::make_unique<ClientRole>(std::move(given), evaluates);
}

}  // namespace gossamer
