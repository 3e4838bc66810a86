#include "engine/c/loop_work.h"

#include <limits>
#include <string>
#include <utility>

#include "core/error.h"
#include "core/logging.h"
#include "core/notes/skip.h"
#include "core/settings/run_kind.h"
#include "core/settings/sync_kind.h"
#include "privacy/privacy_plan.h"
#include "simulation/reported_samples.h"
#include "simulation/simulated_clients.h"

namespace gossamer {
namespace {

// The ticket of a client that has no examples to train on. The queue never issues this value.
constexpr RequestQueue::Ticket kNoExamples = std::numeric_limits<RequestQueue::Ticket>::max();

}  // namespace

LoopWork::LoopWork(const Options& options, RequestQueue& queue, std::span<const std::int64_t> examples)
    : options_(options),
      queue_(queue),
      examples_(examples),
      most_examples_(std::ranges::max(examples)),
      fewest_examples_(most_examples_) {
  for (const std::int64_t count : examples) {
    if (count > 0) fewest_examples_ = std::min(fewest_examples_, count);
  }
  if (!clock_follows_loop(options)) reports_samples_ = false;
  if (options.text("attack.name") != "none") attackers_.emplace(options, make_update_attack(options));
}

RequestQueue::Ticket LoopWork::ask(Assignment work, const ClientStates& states) {
  // A client without examples is not asked to train, except under DP-SGD: there it must send noise like any
  // other client, or it would reveal that it has no examples.
  if (work.terms.task == WorkTerms::kTrain && examples_[static_cast<std::size_t>(work.client)] == 0 &&
      !has_example_noise(options_))
    return kNoExamples;
  ClientState state{states.copy_training(work.client), {}};
  work.state = &state;
  LoopRequest request = make_loop_request(options_, work);
  request.examples = examples(work.client);
  return queue_.ask(std::move(request));
}

LoopAnswer LoopWork::wait(RequestQueue::Ticket ticket, const Assignment& work,
                          const std::function<bool()>& gives_up) {
  LoopAnswer answer = ticket == kNoExamples ? LoopAnswer{SkipAnswer{}} : queue_.wait(ticket, gives_up);
  if (std::holds_alternative<std::monostate>(answer.content)) throw SimulationStopped();
  if (std::holds_alternative<SkipAnswer>(answer.content) && work.terms.task == WorkTerms::kTrain)
    count_skip(work, answer);
  has_first_round_ = has_first_round_ || work.round_of_schedules() == 1;
  if (std::holds_alternative<Update>(answer.content)) {
    has_update_ = true;
    failures_.erase(work.client);
    skipped_examples_ = 0;
  }
  if (auto* const fault = std::get_if<Fault>(&answer.content)) {
    fault->reason = with_client_and_round(work.client, work.round, fault->reason);
    answer.state.reset();
  }
  return answer;
}

std::int64_t LoopWork::reported_samples(RequestQueue::Ticket ticket, const std::function<bool()>& gives_up) {
  const auto samples = ticket == kNoExamples ? std::nullopt : queue_.samples_of(ticket, gives_up);
  if (samples && !reports_samples_) reports_samples_ = *samples > 0;
  return samples.value_or(0);
}

void LoopWork::attack(const Assignment& work, LoopAnswer& answer, const ClientStates& states) {
  auto* const update = std::get_if<Update>(&answer.content);
  if (update == nullptr || !attackers_ || !attackers_->clients().contains(work.client)) return;
  if (attack_needs_model() && !attackers_->has_estimate(work.round, work.model.values)) {
    std::map<ClientId, RequestQueue::Ticket> tickets;
    Assignment other = work;
    for (const ClientId client : attackers_->clients()) {
      other.client = client;
      if (client != work.client) tickets[client] = ask(other, states);
    }
    attackers_->estimate(work.round, work.model.values, [&](ClientId client) {
      if (client == work.client) return update->values;
      if (tickets[client] == kNoExamples) return FloatBuffer();
      LoopAnswer honest = queue_.wait(tickets[client]);
      if (std::holds_alternative<std::monostate>(honest.content)) throw SimulationStopped();
      auto* const trained = std::get_if<Update>(&honest.content);
      return trained != nullptr ? std::move(trained->values) : FloatBuffer();
    });
  }
  attackers_->forge(update->values, work.client, work.round);
}

void LoopWork::count_skip(const Assignment& work, LoopAnswer& answer) {
  const std::optional<std::string> error = std::get<SkipAnswer>(answer.content).error;
  const bool is_private = privacy_plan(options_).is_private();
  if (!error) {
    failures_.erase(work.client);
  } else if (is_private || ++failures_[work.client] >= options_.integer("cohort.max_failures")) {
    answer.content = Fault{FaultKind::failed, *error};
    return;
  } else {
    log_warning(with_client_and_round(work.client, work.round, *error) + "; it misses this round");
  }
  // If only updates can end a round, clients that always skip would keep the run going forever.
  const bool waits = !in_lockstep(options_) || has_aggregator_tree(options_);
  skipped_examples_ += examples(work.client);
  if (waits && !is_private && skipped_examples_ / most_examples_ > 100 * std::ssize(examples_))
    throw RunError("no update has come in hundreds of requests; the clients skip them all");
}

Result<Update> take_update(LoopAnswer& answer) {
  if (const auto* const fault = std::get_if<Fault>(&answer.content)) return *fault;
  if (std::holds_alternative<SkipAnswer>(answer.content)) return skipped();
  return std::get<Update>(std::move(answer.content));
}

}  // namespace gossamer
