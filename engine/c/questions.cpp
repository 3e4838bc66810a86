#include "engine/c/questions.h"

#include <chrono>
#include <map>
#include <nlohmann/json.hpp>
#include <utility>

#include "core/byte_source.h"
#include "core/settings/strategy_rules.h"
#include "engine/c/loop_strategy.h"
#include "server/server_coordinator.h"

namespace gossamer {
namespace {

SharedBytes append_site_count(SharedBytes question, std::int64_t sites) {
  if (question.size() == 0) return question;
  return in_memory(concatenated({std::move(question), {nullptr, std::as_bytes(std::span(&sites, 1))}}));
}

class QuestionPhase final : public RoundPhase {
 public:
  explicit QuestionPhase(RequestQueue& queue) : queue_(queue) {}

  Moment moment() const override { return Moment::prepare; }
  bool needs_current_members() const override { return true; }
  std::optional<std::string> ends_run() const override {
    return is_over_ ? std::optional<std::string>(kQuestionsPart) : std::nullopt;
  }

  Poll ask(RoundView& view) override {
    const auto began = std::chrono::steady_clock::now();
    const std::vector<ClientId> present = view.present();
    Strategy::Plan questions;
    Poll poll{.task = WorkTerms::kQuestion, .number = ++polls_};
    const StrategyCall call{.take = [&](const gossamer_decision& decision) {
      questions = plan_from_orders(checked_span(decision.orders, decision.order_count, "decision.orders"),
                                   present, kMostQuestionBytes);
      poll.patience_s = decision.timeout_s;
    }};
    const LoopAnswer answer = queue_.wait(queue_.ask(next_request(present, call)));
    if (const auto* fault = std::get_if<Fault>(&answer.content)) throw RunError(fault->reason);
    // The timeout counts from the coordinator's last event, so add the time spent waiting for the loop.
    const std::chrono::duration<double> waited = std::chrono::steady_clock::now() - began;
    if (poll.patience_s > 0) poll.patience_s += waited.count();
    std::map<const std::byte*, SharedBytes> sent;  // sites with the same question share one copy
    for (const auto& [client, bytes] : questions) {
      const auto [copy, is_new] = sent.try_emplace(bytes.bytes.data());
      if (is_new) copy->second = append_site_count(bytes, std::ssize(questions));
      poll.questions.push_back({{0, copy->second}, std::vector{client}});
    }
    is_over_ = questions.empty();
    if (is_over_) view.cohort.clear();
    return poll;
  }

  Verdict close(const Answers& answers, RoundView& /*view*/) override {
    answers_ = answers;
    return Verdict::again;
  }

 private:
  LoopRequest next_request(const std::vector<ClientId>& present, const StrategyCall& call) {
    LoopRequest request{.task = GOSSAMER_ASK, .call = &call};
    nlohmann::json lengths = nlohmann::json::array();
    for (const auto& [client, answer] : std::exchange(answers_, {})) {
      const SharedBytes payload = in_memory(answer.content.payload);
      request.settings.append(reinterpret_cast<const char*>(payload.bytes.data()), payload.size());
      lengths.push_back({client, payload.size()});
    }
    request.text = nlohmann::json{{"clients", present}, {"answers", std::move(lengths)}}.dump();
    return request;
  }

  RequestQueue& queue_;
  Answers answers_;
  std::int64_t polls_ = 0;
  bool is_over_ = false;
};

}  // namespace

ReceivedQuestion read_question(const SharedBytes& payload) {
  ReceivedQuestion question;
  if (payload.size() <= sizeof question.sites) return question;
  const std::size_t length = payload.size() - sizeof question.sites;
  read_bytes(payload, length, std::as_writable_bytes(std::span(&question.sites, 1)));
  question.text = {reinterpret_cast<const char*>(payload.bytes.data()), length};
  return question;
}

void set_up_questions(RunSetup& setup) {
  // Two rounds are planned, since a run whose last round has no update would count as failed.
  for (const auto& [key, value] : {std::pair{kStrategyKey, kQuestionsPart},
                                   {"run.rounds", "2"},
                                   {"cohort.fraction", "1"},
                                   {"server.checkpoint_every", "0"},
                                   {"model.send", "none"}}) {
    if (setup.options.changed(key) && setup.options.raw(key) != value)
      throw ConfigError(std::string(key) + " = " + setup.options.raw(key) +
                        ": a run of questions has neither rounds nor a model; leave it out");
    setup.options.set(key, value, {Origin::required, "by a run of questions"});
  }
  auto layout = std::make_shared<const ParameterLayout>(
      std::vector<TensorSpec>{{"none", {1}, 0, 0, TensorRole::parameter}});
  setup.initial = std::make_shared<const Parameters>(Parameters{std::move(layout), FloatBuffer(1, 0.0F)});
  setup.least_payload_bytes = kMostQuestionBytes + sizeof(std::int64_t);
}

std::unique_ptr<Coordinator> make_question_coordinator(const RunSetup& setup, RequestQueue& queue) {
  RoundPhases phases;
  phases.push_back(std::make_unique<QuestionPhase>(queue));
  return make_server_coordinator(setup.options, setup.initial, {}, std::move(phases));
}

}  // namespace gossamer
