#include "client/session/answer_book.h"

#include <array>

#include "comms/codec.h"
#include "comms/messages/final_model.h"
#include "core/settings/site_ledger.h"
#include "core/settings/split_learning.h"
#include "core/settings/sync_kind.h"

namespace gossamer {
namespace {

std::int64_t requested_task(const Parcel& request) {
  return request.header().notes.get_or_default<WorkTerms>().task;
}

std::vector<std::uint64_t> fingerprints_of_frames(const Parcel& question) {
  std::vector<std::uint64_t> fingerprints;
  fingerprints.reserve(2 * question.frames());
  for (std::size_t s = 0; s < question.frames(); ++s) {
    fingerprints.push_back(base_of(question[s].header));
    fingerprints.push_back(question[s].header.payload_checksum);
  }
  return fingerprints;
}

}  // namespace

AnswerBook::AnswerBook(const Options& options)
    : lockstep_(in_lockstep(options)),
      charges_at_once_(is_split_learning(options) || options.given("client.state_dir")) {
  const PrivacyPlan plan = privacy_plan(options);
  const bool is_site =
      options.schema().find(kLedgerDirKey) != nullptr && !options.text(kLedgerDirKey).empty();
  if (is_site) updates_left_ = options.integer(kUpdatesLeftKey);
  if (plan.placement == Placement::client || plan.placement == Placement::example) {
    if (plan.target_epsilon || is_site) ledger_.emplace(options, CountingPlan{});
  } else if (plan.placement == Placement::central && is_site) {
    Options unlimited = options;  // the server keeps to the run's target, and counts a repeated round once
    unlimited.set("privacy.target_epsilon", "inf");
    ledger_.emplace(unlimited, CountingPlan{});
  }
}

std::shared_ptr<const Parcel> AnswerBook::find(const Parcel& request) const {
  const FrameHeader& header = request.header();
  const std::int64_t task = requested_task(request);
  if (task == WorkTerms::kTrain) return update_of(header.client, header.round);
  const auto found = phases_.find({header.client, task});
  if (found == phases_.end()) return nullptr;
  const PhaseEntry& entry = found->second;
  if (!entry.answer || entry.round != header.round || entry.notes != header.notes) return nullptr;
  return entry.fingerprints == fingerprints_of_frames(request) ? entry.answer : nullptr;
}

std::shared_ptr<const Parcel> AnswerBook::update_of(ClientId client) const {
  const std::lock_guard lock(*mutex_);
  const auto found = updates_.find(client);
  return found == updates_.end() ? nullptr : found->second.update;
}

std::shared_ptr<const Parcel> AnswerBook::update_of(ClientId client, Round round) const {
  return last_round(client) == round ? update_of(client) : nullptr;
}

Round AnswerBook::last_round(ClientId client) const {
  const std::lock_guard lock(*mutex_);
  const auto found = updates_.find(client);
  return found == updates_.end() ? 0 : found->second.round;
}

void AnswerBook::free_outdated_update(const FrameHeader& coming) {
  const std::lock_guard lock(*mutex_);
  const auto found = updates_.find(coming.client);
  if (found == updates_.end()) return;
  const bool evaluates = coming.notes.get_or_default<WorkTerms>().task == WorkTerms::kEvaluate;
  const bool is_later =
      coming.round > found->second.round || (evaluates && coming.round == found->second.round);
  const bool is_final = coming.type == FrameType::state && !is_first_layers(coming);
  if (is_final || (coming.type == FrameType::model && is_later)) found->second.update.reset();
}

void AnswerBook::forget_updates() noexcept {
  const std::lock_guard lock(*mutex_);
  updates_.clear();
}

bool AnswerBook::begin_update(ClientId client, Round round) {
  if (lockstep_) {
    const std::lock_guard lock(*mutex_);
    std::erase_if(updates_, [&](const auto& kept) { return kept.second.round != round; });
  }
  // Cached answers to phases may depend on the state that this training changes.
  std::erase_if(phases_,
                [&](const auto& kept) { return kept.first.first == client || kept.second.round != round; });
  if (updates_left_ == 0) return false;
  --updates_left_;
  if (!ledger_) return true;
  if (!state_dir_.empty() && !folders_.contains(client)) {
    SumFolder folder(state_dir_, client, 0, "private");
    folder.restore(*ledger_);
    folders_.emplace(client, std::move(folder));
  }
  const std::array asked{client};
  if (!ledger_->allows(asked)) return false;
  unstored_[client] = ledger_->spend(round, asked);
  if (charges_at_once_) store_charge(client);
  return true;
}

void AnswerBook::store_charge(ClientId client) {
  const auto line = unstored_.extract(client);
  if (line && !state_dir_.empty()) folders_.at(client).record_release(line.mapped());
}

void AnswerBook::begin_answer(const Parcel& question) {
  const FrameHeader& header = question.header();
  phases_[{header.client, requested_task(question)}] = {header.round, header.notes,
                                                        fingerprints_of_frames(question), nullptr};
}

void AnswerBook::record(const Parcel& answer) {
  const FrameHeader& header = answer.header();
  store_charge(header.client);
  if (const auto note = header.notes.get<AnswerNote>()) {
    phases_.at({header.client, note->task}).answer = std::make_shared<const Parcel>(answer);
  } else {
    const std::lock_guard lock(*mutex_);
    updates_[header.client] = {header.round, std::make_shared<const Parcel>(answer)};
  }
}

}  // namespace gossamer
