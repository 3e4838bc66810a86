// gossamer_join(): asks for the run's description, lets the loop declare its model, and steps a session.
#include <atomic>
#include <future>
#include <utility>

#include "client/client_session.h"
#include "client/trainers/learning_rate.h"
#include "comms/final_model.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/rng.h"
#include "core/site_report.h"
#include "core/text.h"
#include "engine/adoption.h"
#include "engine/c/role.h"
#include "engine/configuration.h"
#include "engine/foreign_loop.h"
#include "engine/limits.h"
#include "engine/privacy_notices.h"
#include "engine/security.h"
#include "engine/server_connection.h"
#include "engine/site_privacy.h"

namespace gossamer {
namespace {

void check_joining(const Options& options, bool evaluates) {
  check_foreign_loop(options, {.side = ForeignLoop::Side::client, .evaluates = evaluates});
  if (const std::string& out = options.text("model.out"); !out.empty())
    throw ConfigError("model.out = " + out +
                      ": the loop loads the final model at GOSSAMER_FINISHED; leave it out");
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
  if (!keys.empty())
    log_info("the loop has to prepare its examples by the run's " + joined(keys) +
             "; gossamer_setting() has them");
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
      : journey(options, std::move(layout)),
        host(options, journey, {.examples = [examples](ClientId) { return examples; }}),
        connection(connect_to_server(options, link_settings(options, run))),
        inbox(*connection.transport),
        session(host, inbox, session_settings(options, connection)) {}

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
    if (!member_) return describe(deadline);
    try {
      work_ = member_->session.next(deadline);
    } catch (const Error&) {
      member_.reset();  // no farewell to a server that is gone
      throw;
    }
    if (work_) return request_for(*work_);
    return member_->session.end() ? finish() : LoopRequest{};
  }

  void declare(LoopTensors tensors, std::int64_t examples) override {
    auto layout = std::make_shared<const ParameterLayout>(declared_layout(run_.tensors, tensors));
    if (layout->fingerprint() != run_.layout_fingerprint)
      throw CallError(GOSSAMER_ERROR_TENSOR, "the frozen tensors have other values here than in the run");
    if (examples == 0)
      throw CallError(GOSSAMER_ERROR_CALL, "result.examples = 0; expected the client's number of examples");
    announce_privacy(options_, *layout);
    log_info(accepted_guarantee(options_));
    member_ = std::make_unique<Membership>(options_, run_, std::move(layout), static_cast<double>(examples));
    if (evaluates_) member_->journey.handle(WorkTerms::kEvaluate, {"an evaluation"});
  }

  void submit(Update update) override { member_->session.submit(*work_, std::move(update)); }

  void report(const Evaluation& evaluation) override {
    CompressedUpdate answer;
    answer.info.notes.set(AccuracyReport::of(evaluation));
    answer.content.payload = SharedBytes::of(SiteReport{"", evaluation}.encode());
    member_->session.reply(*work_, std::move(answer));
  }

  void fail(const std::string& reason) override {
    const Fault fault{FaultKind::failed, "client " + std::to_string(work_->client) + ", round " +
                                             std::to_string(work_->round) + ": " + reason};
    if (work_->terms.task == WorkTerms::kTrain) {
      member_->session.submit(*work_, fault);
    } else {
      member_->session.reply(*work_, fault);
    }
  }

  bool called_off() override { return member_->session.called_off(*work_); }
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

  LoopRequest request_for(const Assignment& work) const {
    LoopRequest request{GOSSAMER_EVALUATE, work.client, work.round, work.model};
    if (work.terms.task != WorkTerms::kTrain) return request;
    request.task = GOSSAMER_TRAIN;
    request.learning_rate = LearningRate(options_).at(work.round_of_schedules());
    request.steps = work.terms.steps > 0 ? work.terms.steps : options_.integer("client.local_steps");
    request.seed = Rng(static_cast<std::uint64_t>(options_.integer("run.seed")), Purpose::shuffle,
                       static_cast<std::uint64_t>(work.client), static_cast<std::uint64_t>(work.round))
                       .bits64();
    return request;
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
  std::unique_ptr<Membership> member_;
  std::optional<Assignment> work_;
};

}  // namespace

std::unique_ptr<LoopRole> make_client_role(Options given, bool evaluates) {
  return std::make_unique<ClientRole>(std::move(given), evaluates);
}

}  // namespace gossamer
