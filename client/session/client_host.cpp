#include "client/session/client_host.h"

#include <string>
#include <utility>

#include "client/session/turn_guard.h"
#include "client/sums/site_sums.h"
#include "core/logging.h"
#include "core/settings/agreed_digest.h"
#include "core/settings/run_kind.h"
#include "core/settings/site_ledger.h"
#include "core/settings/sync_kind.h"
#include "core/system/memory.h"
#include "core/system/processors.h"
#include "privacy/sum_wire.h"

namespace gossamer {

ClientHost::ClientHost(const Options& options, Journey& journey, HostedData data)
    : options_(options),
      journey_(journey),
      data_(std::move(data)),
      on_request_(pulls_on_request(options)),
      lockstep_(in_lockstep(options)),
      processors_(usable_threads()),
      memory_bytes_(usable_memory()),
      answers_(options),
      states_(options, journey.layout(), journey.keeps_state()),
      turns_(takes_turns(options) ? std::make_shared<TurnGuard>(options) : nullptr),
      stopwatch_(options) {}

Result<Opened> ClientHost::open(const Parcel& models) {
  const ClientId client = models.header().client;
  const Round round = models.header().round;
  if (data_.check && checked_.insert(client).second) data_.check(client, round);
  if (const auto given = answers_.find(models)) return Opened(*given);
  const std::int64_t task = models.header().notes.get_or_default<WorkTerms>().task;
  if (task != WorkTerms::kTrain) return open_phase(models, task);
  if (auto fault = turns_ ? turns_->turn_violation(client, round) : std::nullopt) return *fault;

  const bool went_back = answers_.last_round(client) >= round;
  SiteSums* const sums = journey_.sums();
  if (!answers_.begin_update(client, round) || (sums != nullptr && !sums->has_budget(client)))
    return malformed("client " + std::to_string(client) +
                     " is asked for more than privacy.target_epsilon allows");
  if (lockstep_) journey_.rewind(client, round);
  ClientState* const state = states_.before_training(client, round, went_back);
  if (earlier_states_ && state != nullptr) (*earlier_states_)[client] = *state;
  stopwatch_.switch_to(&TimeSpent::compress_s);
  auto opened = journey_.open(models, state);
  stopwatch_.switch_to(opened ? &TimeSpent::train_s : &TimeSpent::exchange_s);
  Parcel* const declined = opened ? std::get_if<Parcel>(&opened.value()) : nullptr;
  if (!opened || declined != nullptr) states_.after_training(client, round, false);
  if (declined != nullptr) record(*declined);
  return opened;
}

Result<Opened> ClientHost::open_phase(const Parcel& question, std::int64_t task) {
  const ClientId client = question.header().client;
  const PhaseHandler* const phase = journey_.handler(task);
  const bool reads_state = phase != nullptr && phase->reads_state;
  answers_.begin_answer(question);
  stopwatch_.switch_to(task == WorkTerms::kTrial ? &TimeSpent::train_s : &TimeSpent::evaluate_s);
  auto opened = journey_.open(
      question, reads_state ? states_.after(client, question.header().round) : states_.current(client));
  if (Parcel* const answer = opened ? std::get_if<Parcel>(&opened.value()) : nullptr) record(*answer);
  return opened;
}

Result<Parcel> ClientHost::close(const Assignment& work, Result<Update> update) {
  stopwatch_.switch_to(&TimeSpent::compress_s);
  auto answer = journey_.close(work, std::move(update));
  stopwatch_.switch_to(&TimeSpent::exchange_s);
  states_.after_training(work.client, work.round, answer.ok());
  if (answer) record(answer.value());
  return answer;
}

Result<Parcel> ClientHost::reply(const Assignment& question, Result<CompressedUpdate> answer) {
  auto encoded = journey_.reply(question, std::move(answer));
  if (encoded) record(encoded.value());
  return encoded;
}

// Caches an answer, but not a decline: the same request may come again with the step that was missing.
void ClientHost::record(Parcel& answer) {
  stopwatch_.switch_to(&TimeSpent::exchange_s);
  stopwatch_.add_time_note(answer.first.header.notes);
  const auto reason =
      journey_.sums() != nullptr ? reason_of_decline(answer.first.payload.bytes) : std::nullopt;
  if (turns_ && !reason && !answer.header().notes.get<AnswerNote>())
    turns_->mark_turn_used(answer.header().client, answer.header().round);
  if (!reason) return answers_.record(answer);
  log_warning("round " + std::to_string(answer.header().round) + ": client " +
              std::to_string(answer.header().client) + " stays out of a secure aggregation: " + *reason);
}

void ClientHost::take_back(ClientId client, Round round) {
  if (!earlier_states_ || !earlier_states_->contains(client)) return;
  *states_.current(client) = std::move(earlier_states_->extract(client).mapped());
  states_.after_training(client, round, true);
}

bool ClientHost::stays() const {
  return options_.schema().find("site.stay") != nullptr && options_.flag("site.stay");
}

void ClientHost::prepare_for_restarts() {
  states_.prepare_for_restarts();
  answers_.store_in(ledger_dir_of(options_));
  if (turns_) turns_->store_in(options_.text("client.state_dir"));
  if (SiteSums* const sums = journey_.sums())
    sums->store_in(options_.text("client.state_dir"), ledger_dir_of(options_));
}

Hello ClientHost::hello_of(ClientId client) const {
  Hello hello{agreed_digest(options_), journey_.layout().fingerprint(), 0, kProtocolVersion,
              static_cast<std::int64_t>(journey_.shards().shards())};
  if (!journey_.is_private()) {
    hello.processors = processors_;
    hello.memory_bytes = memory_bytes_;
  }
  if (journey_.sums() != nullptr) return hello;
  if (!journey_.is_private() && data_.examples) hello.examples = data_.examples(client);
  // Announces the cached update, so that the server need not resend the model if only the update was lost.
  const auto last = answers_.update_of(client);
  if (last != nullptr && !on_request_ && hello.shards == 1) hello.held = last->header().round;
  return hello;
}

}  // namespace gossamer
