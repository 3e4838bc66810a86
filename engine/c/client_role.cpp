// gossamer_join(): asks for the run's description, lets the loop declare its model, and steps a session.
#include <algorithm>
#include <atomic>
#include <future>
#include <thread>
#include <utility>

#include "client/attacks/forgery.h"
#include "client/session/client_session.h"
#include "client/state/loop_state.h"
#include "comms/messages/final_model.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/notes/skip.h"
#include "core/settings/sync_kind.h"
#include "core/tensors/narrow_form.h"
#include "core/text/text.h"
#include "engine/c/questions.h"
#include "engine/c/role.h"
#include "engine/fleet/emulated_network.h"
#include "engine/fleet/security.h"
#include "engine/fleet/server_connection.h"
#include "engine/rules/notices.h"
#include "engine/settings/adoption.h"
#include "engine/settings/configuration.h"
#include "engine/settings/foreign_loop.h"
#include "engine/settings/limits.h"
#include "engine/site/loop_site.h"
#include "engine/site/site.h"
#include "engine/site/site_privacy.h"
#include "engine/site/state_home.h"

namespace gossamer {
namespace {

constexpr const char* kStopped = "its loop has stopped";

Options checked_for_joining(Options given, bool evaluates) {
  check_joining_options(given, evaluates);
  static_cast<void>(client_keys(given));  // reports a missing key file at once
  return given;
}

// Logs the run's preprocessing settings. A loop that prepares its examples differently would go unnoticed.
void announce_preprocessing(const Options& options) {
  std::vector<std::string> keys;
  for (const char* key : {"data.columns", "data.classes", "data.merge_classes", "data.standardize",
                          "data.standardize_target", "data.mean", "data.deviation", "data.fill"}) {
    if (options.changed(key)) keys.emplace_back(key);
  }
  if (!keys.empty()) log_info("the loop has to prepare its examples by the run's " + joined(keys));
}

void warn_of_unchecked_frozen_tensors(const Options& options, RunTensors run, LoopTensors loop) {
  const auto here = std::ranges::count(loop, GOSSAMER_FROZEN, &gossamer_tensor::role);
  if (!options.text(kFrozenChecksumKey).empty()) {
    if (here == 0)
      log_warning("the run has frozen tensors, and this loop declares none; nothing compares them");
  } else if (here > std::ranges::count(run, TensorRole::frozen, &TensorSpec::role)) {
    log_warning("this loop has frozen tensors that the server does not know; nothing compares them");
  }
}

ZmqClientSettings link_settings(const Options& options, const RunDescription& run, ClientHost& host) {
  ZmqClientSettings settings = client_settings(options, zmq_limits(options, run.max_payload));
  // Let one buffer hold the model, then the update, and then the next model. With shards or secure
  // aggregation it is not reused, since the server may still ask for the update after a later frame has
  // begun.
  if (host.journey().shards().shards() == 1) {
    settings.place = [&answers = host.answers(),
                      has_sums = host.journey().sums() != nullptr](const FrameHeader& header) {
      if (!has_sums) answers.free_outdated_update(header);
      return place_in_floats(header.payload_bytes);
    };
  }
  return settings;
}

SessionSettings session_settings(const Options& options, const ServerConnection& connection, Site& site,
                                 std::int64_t examples, ClientId id) {
  return {.clients = {id},
          .patience = std::chrono::ceil<std::chrono::seconds>(patience(options, "client.server_timeout_s")),
          .reach = connection.reach,
          .opened = [&site](const Assignment& work) { site.note_work(work); },
          .waits = waits_of_devices(options, [examples](ClientId) { return examples; })};
}

// The connection and session of a client, from GOSSAMER_DECLARE on.
struct ConnectedSession {
  ConnectedSession(const Options& options, const RunDescription& run,
                   std::shared_ptr<const ParameterLayout> layout, double examples, Site& site, ClientId id)
      : journey(options, std::move(layout),
                {.trainer_keeps_state = true, .model_memory = ModelMemory::least}),
        host(options, journey, {.examples = [examples](ClientId) { return examples; }}),
        connection(connect_to_server(options, link_settings(options, run, host))),
        transport(site.recorded(std::move(connection.transport))),
        inbox(*transport),
        session(host, inbox,
                session_settings(options, connection, site, static_cast<std::int64_t>(examples), id)) {
    if (!keeps_state(options)) host.states().expect_no_state();
    // Keep no freed buffer under secure aggregation: a freed update would stay in memory beside its masked
    // copy.
    if (journey.sums() == nullptr) reuse.emplace();
  }

  std::optional<BlockReuse> reuse;
  Journey journey;
  ClientHost host;
  ServerConnection connection;
  std::unique_ptr<Transport> transport;
  ModelInbox inbox;
  ClientSession session;
};

class ClientRole final : public LoopRole {
 public:
  ClientRole(const Options& given, bool evaluates)
      : options_(given), evaluates_(evaluates), site_(checked_for_joining(given, evaluates)) {
    request_description();
  }

  ~ClientRole() override {
    is_closing_ = true;
    try {
      if (member_) member_->session.stop("its loop has ended");
    } catch (const std::exception&) {  // the server notices the lost connection
    }
  }

  LoopRequest next(Clock::time_point deadline) override {
    if (!member_)
      return is_closing_ ? LoopRequest{.task = GOSSAMER_FINISHED, .text = kStopped}
                         : await_description(deadline);
    if (skip_due_) {
      std::this_thread::sleep_until(std::min(deadline, *skip_due_));
      if (Clock::now() < *skip_due_) return {};
      skip_due_.reset();
      member_->session.submit(*work_, skipped());
    }
    work_.reset();
    try {
      work_ = member_->session.next(deadline);
    } catch (const Error& error) {
      member_.reset();  // send no goodbye to a server that is gone
      if (failure_of(error).code != FailureCode::id_taken || !std::exchange(asks_for_stored_id_, false))
        throw;
      warn_of_taken_id();
      connect(kUnassignedClient);
      return {};
    }
    if (!work_) return member_->session.end() ? finish_session() : LoopRequest{};
    if (has_questions_) return question_request();
    LoopRequest request = make_loop_request(options_, *work_);
    request.narrow = std::exchange(work_->narrow, {});
    work_->settings = {};
    work_->model = {};  // so that the update can reuse the model's memory
    request.examples = examples_;
    return request;
  }

  void declare(LoopTensors tensors, std::int64_t examples) override {
    // Only the size of a loop's data is known. A site with an id needs no more, and may grow.
    set_default_state_dir(options_, run_, options_.integer("client.id") < 0 ? std::to_string(examples) : "");
    if (has_questions_) {
      layout_ = std::make_shared<const ParameterLayout>(run_.tensors);
    } else {
      layout_ = std::make_shared<const ParameterLayout>(declared_layout(run_.tensors, tensors));
      if (layout_->fingerprint() != run_.layout_fingerprint)
        throw CallError(GOSSAMER_ERROR_TENSOR, "the frozen tensors have other values here than in the run");
      if (!options_.text(kFrozenChecksumKey).empty())
        check_frozen_checksum(options_.text(kFrozenChecksumKey), tensors);
      warn_of_unchecked_frozen_tensors(options_, run_.tensors, tensors);
      examples_ = examples;
      announce_privacy(options_);
      log_info(accepted_guarantee(options_));
    }
    const ClientId id = id_to_ask_for(options_);
    asks_for_stored_id_ = id != kUnassignedClient && options_.integer("client.id") < 0;
    connect(id);
  }

  void answer(const LoopRequest&, LoopAnswer answer) override {
    ClientSession& session = member_->session;
    // Cancelled work must not change the client's state.
    if (answer.state && !session.called_off(*work_))
      save_loop_state(*answer.state, std::holds_alternative<Update>(answer.content));
    if (auto* update = std::get_if<Update>(&answer.content)) {
      has_skipped_ = false;
      if (attackers_ && attackers_->clients().contains(work_->client))
        attackers_->forge(update->values, work_->client, work_->round);
      session.submit(*work_, std::move(*update));
    } else if (auto* bytes = std::get_if<SharedBytes>(&answer.content)) {
      session.reply(*work_, CompressedUpdate{{}, {0, std::move(*bytes)}});
    } else if (const auto* skipping = std::get_if<SkipAnswer>(&answer.content)) {
      submit_skip(*skipping);
    } else if (const auto* evaluation = std::get_if<Evaluation>(&answer.content)) {
      session.reply(*work_, evaluation_answer(*evaluation));
    } else {
      submit_failure(std::get<Fault>(answer.content).reason);
    }
  }

  bool called_off(const LoopRequest&) override { return member_->session.called_off(*work_); }

  void stop() override {
    is_closing_ = true;
    if (member_) member_->session.stop(kStopped);
  }

  bool allows_several_requests() const override { return false; }
  void use_questions() override { has_questions_ = true; }
  std::optional<std::vector<std::string>> permitted_questions() const override {
    return site_.policy().questions;
  }
  std::optional<int> descriptor() const override { return std::nullopt; }
  const Options& options() const override { return options_; }
  RunTensors tensors() const override { return run_.tensors; }

 private:
  void connect(ClientId id) {
    member_ = std::make_unique<ConnectedSession>(options_, run_, layout_, static_cast<double>(examples_),
                                                 site_, id);
    if (has_questions_) {
      member_->journey.handle(WorkTerms::kQuestion, {.subject = "a question", .takes_model = false});
    } else if (evaluates_) {
      member_->journey.handle(WorkTerms::kEvaluate, {.subject = "an evaluation", .reads_state = true});
    }
  }

  // Asks for the run's description on a thread, since the caller's timeouts may be shorter than one attempt.
  void request_description() {
    asking_ = std::async(std::launch::async,
                         [this] { return site_.next_run([this] { return is_closing_.load(); }); });
  }

  LoopRequest await_description(Clock::time_point deadline) {
    if (asking_.wait_until(deadline) != std::future_status::ready) return {};
    std::optional<RunDescription> run = asking_.get();
    if (!run) throw RunError("server.connect = " + options_.text("server.connect") + ": " + kNoDescription);
    run_ = *std::move(run);
    try {
      adopt_run();
    } catch (const ConfigError& error) {
      site_.report_failed_setup(run_, error);
      if (!site_.stays()) throw;
      site_.fail(error);
      request_description();
      return {};
    }
    return {.task = GOSSAMER_DECLARE, .client = options_.integer("client.id")};
  }

  void adopt_run() {
    site_.check_description(run_);
    options_ = adopt_run_settings(site_.given(), run_);
    if (strategy_has(options_, kQuestionsPart) != has_questions_)
      throw ConfigError("server.connect = " + options_.text("server.connect") +
                        (has_questions_ ? ": that server trains a model; use join()"
                                        : ": that server asks questions, and has no model; use answer()"));
    options_ = resolve_joining_options(options_, run_, evaluates_);
    site_.admit(options_, run_, {configured_columns(options_)});
    announce_preprocessing(options_);
    if (options_.text("attack.name") != "none") attackers_.emplace(options_, make_update_attack(options_));
  }

  LoopRequest question_request() {
    if (work_->terms.task != WorkTerms::kQuestion) throw RunError("the server asks this site to train");
    const auto [text, sites] = read_question(work_->content);
    if (text.empty() || sites >= site_.policy().least_cohort)
      return {.task = GOSSAMER_QUESTION, .client = work_->client, .settings = std::string(text)};
    log_warning("this site's policy refuses a question by its rule least_cohort: the server asks only " +
                std::to_string(sites));
    member_->session.reply(*work_, skipped());
    return {};
  }

  void save_loop_state(const std::string& state, bool has_update) {
    if (state == loop_state(work_->state->training)) return;
    set_loop_state(work_->state->training, state);
    StateKeeper& states = member_->host.states();
    states.note_use();
    if (!has_update) states.after_training(work_->client, work_->round, true);
  }

  void submit_skip(const SkipAnswer& skipping) {
    if (work_->terms.task != WorkTerms::kTrain) {
      member_->session.reply(*work_, skipped());
      return;
    }
    if (skipping.error) log_warning(with_client_and_round(work_->client, work_->round, *skipping.error));
    // Delay repeated skips: an asynchronous server asks again at once, and would flood the link with models.
    const bool is_asked_at_once = has_unbounded_staleness(options_) && !member_->journey.is_private();
    if (std::exchange(has_skipped_, true) && is_asked_at_once) {
      skip_due_ = Clock::now() + std::chrono::seconds(1);
    } else {
      member_->session.submit(*work_, skipped());
    }
  }

  void submit_failure(const std::string& reason) {
    const Fault fault{FaultKind::failed, with_client_and_round(work_->client, work_->round, reason)};
    if (work_->terms.task == WorkTerms::kTrain) {
      member_->session.submit(*work_, fault);
    } else {
      member_->session.reply(*work_, fault);
    }
  }

  LoopRequest finish_session() {
    // Disconnect now: the server waits for it, and the loop may never close its handle. The session is over.
    member_->transport.reset();
    const ClientSession& session = member_->session;
    if (session.is_out()) throw RunError("this client is out of the run");
    LoopRequest request{.task = GOSSAMER_FINISHED, .text = *session.end()};
    if (session.clients().front() != kUnassignedClient) request.client = session.clients().front();
    leave_state_folder(options_, session.clients().front());
    if (const auto& frame = member_->inbox.final_model()) {
      request.round = frame->header.round;
      if (has_narrow_models(options_, run_.tensors) && NarrowForm(run_.tensors).is_model(frame->payload)) {
        request.narrow = frame->payload;
        return request;
      }
      const auto model = decode_final_model(*frame, member_->journey.layout().size());
      if (!model) throw RunError("the server's final model is invalid: " + model.fault().reason);
      request.model = model.value().values;
    }
    return request;
  }

  Options options_;  // as given, until the run is described
  bool evaluates_;
  Site site_;
  bool has_questions_ = false;
  std::atomic<bool> is_closing_ = false;
  std::future<std::optional<RunDescription>> asking_;  // its destructor waits for the thread
  RunDescription run_;
  std::int64_t examples_ = 0;  // the number that the loop has declared
  std::shared_ptr<const ParameterLayout> layout_;
  bool asks_for_stored_id_ = false;
  std::unique_ptr<ConnectedSession> member_;
  std::optional<Assignment> work_;
  std::optional<Attackers> attackers_;
  bool has_skipped_ = false;                   // the last training was skipped
  std::optional<Clock::time_point> skip_due_;  // when the server is told that work_ is skipped
};

}  // namespace

std::unique_ptr<LoopRole> make_client_role(const Options& given, bool evaluates) {
  return std::make_unique<ClientRole>(given, evaluates);
}

}  // namespace gossamer
