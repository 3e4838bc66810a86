#include "server/keeper/run_keeper.h"

#include <algorithm>
#include <limits>
#include <system_error>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/metrics/recorder_state.h"
#include "core/resumed_folder.h"
#include "core/settings/added_methods.h"
#include "core/settings/emulated_devices.h"
#include "core/settings/not_covered.h"
#include "core/settings/pruning_plan.h"
#include "core/settings/run_kind.h"
#include "server/keeper/best_files.h"
#include "server/keeper/changed_keys.h"
#include "server/keeper/privacy_limits.h"
#include "server/keeper/time_book.h"
#include "server/strategy/strategy.h"
#include "server/sums/second_server_turn.h"

namespace gossamer {
namespace {

// A larger best model is written as soon as it is not the newest, to free its memory.
constexpr std::size_t kMostKeptFloats = 4'000'000;
constexpr const char* kBestSection = "best/model";
constexpr const char* kClocksSection = "virtual clocks";
// More scores of several classes would slow the rounds of a small model down; the summary always has them.
constexpr std::size_t kMostScoresPerRound = 20'000;

std::optional<double> target_of(const Options& options) {
  const double target = options.real("run.target_accuracy");
  if (target > 0) return target;
  return std::nullopt;
}

bool has_reached_target(const Options& options, const RecorderState& history) {
  const auto target = target_of(options);
  return target && history.last_evaluated == history.last_round &&
         history.last_round >= pruning_plan(options).end_round &&
         history.totals.final_test_accuracy.value_or(0) >= *target;
}

// Their replay has no whole models, so the best one is written before the journal has its round.
bool has_copied_shards(const Options& options) { return options.integer("server.replicas") > 0; }

bool has_content(const std::filesystem::path& file) {
  std::error_code error;
  const auto size = std::filesystem::file_size(file, error);
  return !error && size > 0;
}

}  // namespace

RunKeeper::RunKeeper(const Options& options, RunFolder folder, std::string clock, ProgressPrinter& progress)
    : options_(options),
      identity_(identity_text(options)),
      digest_(options.digest()),
      folder_(std::move(folder)),
      clock_(std::move(clock)),
      progress_(progress),
      checkpoints_(options, folder_.checkpoint_dir()),
      rounds_(options.integer("run.rounds")),
      best_round_(options),
      reductions_(options),
      times_(std::make_shared<TimeBook>()) {
  if (const Metric* measure = best_round_.metric().measure()) progress_.follow(*measure);
}

void RunKeeper::set_services(RunServices services) {
  services_ = std::move(services);
  if (services_.strategy != nullptr && services_.strategy->has_ended_run()) end_ = kByStrategy;
}

void RunKeeper::work_begins() {
  wall_.round_began_s = wall_s();
  progress_.work_begins(wall_.round_began_s);
}

void RunKeeper::evaluate_initial(const VersionedModel& subject) {
  const bool is_wanted =
      options_.schema().find("run.eval_initial") != nullptr && options_.flag("run.eval_initial");
  if (!is_wanted || subject.version() > 0 || repeated_) return;
  RoundMetrics metrics;
  metrics.clock = clock_;
  metrics.train_loss = std::numeric_limits<double>::quiet_NaN();
  evaluate(metrics, subject, /*is_last=*/true);
  metrics.wall_s = wall_s();
  if (!metrics.is_evaluated()) return;
  recorder_->add_initial(metrics);
  events_.add(metrics);
}

std::optional<double> RunKeeper::commit(const Commit& commit, VersionedModel& subject) {
  folder_.check_still_held();
  RoundMetrics metrics = commit.metrics;
  metrics.clock = clock_;
  // The commit has what others than the driver counted: peers, and aggregators of a tree.
  metrics.bytes_up += std::exchange(bytes_.up, 0);
  metrics.bytes_down += std::exchange(bytes_.down, 0);
  // Clients' reports come in frames of updates, which the driver has counted as such.
  metrics.bytes_up -= std::min(metrics.bytes_up, metrics.bytes_control);
  metrics.bytes_control += std::exchange(bytes_.control, 0);
  reductions_.drop_unsummable(metrics.named);
  reductions_.drop_unsummable(metrics.test_named);
  const bool is_last = metrics.round == rounds_ || commit.last;
  double evaluating_s = 0;
  if ((best_round_.is_evaluation_round(metrics.round) || is_last) && evaluates_at_server(options_)) {
    const double before = wall_s();
    evaluate(metrics, subject, is_last);
    evaluating_s = wall_s() - before;
  }
  if (services_.learning_rate) metrics.learning_rate = services_.learning_rate(metrics.round);
  end_ = nullptr;
  const bool goes_on = metrics.round < rounds_ && !commit.last;
  if (privacy_) {
    metrics.epsilon = privacy_->epsilon();
    gave_up_sum_ = gave_up_sum_ || metrics.sums_given_up > 0;
    metrics.epsilon_outsiders = epsilon_outsiders();
    if (goes_on && !open_round(metrics.round + 1)) end_ = kOutOfBudget;
  }
  metrics.wall_s = wall_s();
  metrics.seconds =
      times_->close_round(metrics.wall_s - std::exchange(wall_.round_began_s, metrics.wall_s), evaluating_s);
  metrics.rss_mb = resident_mb();
  record(metrics, subject);
  if (has_copied_shards(options_)) save_best(subject);
  if (goes_on && end_ == nullptr && best_round_.looks_at(metrics) &&
      best_round_.is_out_of_patience(metrics.round))
    end_ = kOutOfPatience;
  if (end_ == nullptr && best_round_.reaches_target(metrics.round)) end_ = kAtTarget;
  progress_.round_done(metrics);
  // The notes of secure sums tell of lost rounds or precision; those of a line search do not.
  const bool warns = metrics.sums_given_up > 0 || (has_secure_aggregation(options_) && !metrics.exchanges);
  if (!commit.note.empty())
    (warns ? log_warning : log_info)("round " + std::to_string(metrics.round) + ": " + commit.note);
  if (!commit.warning.empty()) log_warning(commit.warning);
  if (const std::string name = times_->take_unemulated(); !name.empty() && emulates_devices(options_))
    log_warning("devices.emulated = true: " + name +
                " works at its own speed, since no client adopts this setting; give it to each");
  if (checkpoints_.extra() != nullptr && services_.checkpoint_bytes)
    checkpoints_.extra()->expect_bytes(services_.checkpoint_bytes());
  if (checkpoints_.end_round(metrics.round, subject, wall_s())) {
    checkpoint(subject, services_.announce ? services_.announce(metrics.round) : 0);
    if (checkpoints_.extra() != nullptr) checkpoints_.extra()->saved(metrics.round, wall_s());
  }
  if (checkpoints_.is_stopping() && goes_on && end_ == nullptr) end_ = "signal";
  return metrics.test_accuracy;
}

bool RunKeeper::try_to_stop(const VersionedModel& subject) {
  const bool is_saved_at_finish = !services_.save_clients && subject.can_save() && last_.round == subject.version();
  checkpoints_.set_stopping(checkpoints_.lacks(last_.round) && !is_saved_at_finish);
  return !checkpoints_.is_stopping();
}

std::optional<double> RunKeeper::epsilon() {
  if (repeated_) return repeated_->epsilon;
  return privacy_ ? std::optional(privacy_->epsilon()) : std::nullopt;
}

std::optional<double> RunKeeper::epsilon_outsiders() const {
  if (repeated_) return repeated_->epsilon_outsiders;
  if (!privacy_ || privacy_plan(options_).placement != Placement::distributed) return std::nullopt;
  return privacy_->epsilon_outsiders(options_, gave_up_sum_ || recorder_->sums_given_up() > 0);
}

bool RunKeeper::tests_on_protected_rows() const { return privacy_ && is_not_covered(options_, "test_rows"); }

void RunKeeper::evaluate(RoundMetrics& metrics, const VersionedModel& subject, bool is_last) {
  Evaluation evaluation = services_.evaluate(*subject.model());
  const Metric* const measure = best_round_.metric().measure();
  const auto followed = measure != nullptr ? measure->value : nullptr;
  const bool wants_scores = is_last || evaluation.classes.size() == 2 || followed == &Measures::auc ||
                            followed == &Measures::average_precision ||
                            evaluation.unscored.logits.size() <= kMostScoresPerRound;
  ModelOutputs outputs;
  if (!wants_scores) std::swap(outputs, evaluation.unscored);
  set_measures(metrics, evaluation);
  unscored_.reset();
  if (tests_on_protected_rows()) {
    // Further measures would tell more about these rows; r2 is test_accuracy under its own name.
    metrics.measures = Measures{.r2 = metrics.measures.r2};
    if (is_added(options_, "model.name")) metrics.test_named.clear();
  } else if (!wants_scores) {
    evaluation.unscored = std::move(outputs);
    unscored_ = std::move(evaluation);
  }
}

bool RunKeeper::keep_if_best(const RoundMetrics& metrics, const VersionedModel& subject) {
  if (!best_round_.add(metrics)) return false;
  best_ = subject.model();
  is_best_written_ = false;
  return true;
}

void RunKeeper::record(const RoundMetrics& metrics, const VersionedModel& subject) {
  // First: if it fails, the round is not recorded, and no checkpoint pairs its model with an older state.
  if (services_.strategy != nullptr) {
    services_.strategy->after_round(metrics, *subject.model());
    if (services_.strategy->has_ended_run()) end_ = kByStrategy;
  }
  const bool is_best = keep_if_best(metrics, subject);
  if (services_.remote_sha256 || (!is_best && best_ && !keeps_best())) save_best(subject);
  reductions_.note_names(metrics);
  recorder_->add(metrics);
  events_.add(metrics);
  if (services_.recorded) services_.recorded(metrics);
  last_ = metrics;
}

void RunKeeper::commit_again(const RoundMetrics& metrics, const VersionedModel& subject) {
  bytes_ = {};  // they are in the metrics
  end_ = nullptr;
  if (best_round_.is_evaluation_round(metrics.round) && evaluates_at_server(options_) && !metrics.is_evaluated())
    skip_evaluation(metrics.round);
  record(metrics, subject);
  if (best_round_.reaches_target(metrics.round)) end_ = kAtTarget;
  if (has_copied_shards(options_) && best_round() == metrics.round) best_ = nullptr;
  wall_.offset_s += metrics.wall_s - wall_s();
  wall_.round_began_s = metrics.wall_s;
  progress_.start_at(metrics.round, metrics.wall_s);
  progress_.add_bytes(metrics.bytes_up, metrics.bytes_down, metrics.bytes_control);
}

Arrived RunKeeper::ask_second_server(const SendModel& question) {
  Arrived answer = gossamer::ask_second_server(question, services_.second_server);
  count_control(question.model.payload.size() + answer.update.content.payload.size());
  return answer;
}

void RunKeeper::note(const Scaled& scaled) const {
  services_.scaled(scaled.scale);
  if (!scaled.warning.empty()) log_warning(scaled.warning);
}

void RunKeeper::note(ClientFault fault) { recorder_->note(std::move(fault)); }

void RunKeeper::save_now(VersionedModel& subject) {
  // A version that its clients still evaluate is not recorded, and a resumed run would lack its metrics.
  const bool is_recorded = last_.round == subject.version();
  if (is_recorded && checkpoints_.lacks(subject.version())) checkpoint(subject);
}

// The summary must describe the saved model, also if its round was skipped. This follows the last checkpoint,
// so a resumed run does not know of it, and ends as if it had never stopped.
void RunKeeper::evaluate_stopped(const VersionedModel& subject) {
  if (last_.round != subject.version() || !subject.can_save() || last_.is_evaluated()) return;
  if (!evaluates_at_server(options_) || !best_round_.unskip(last_.round)) return;
  evaluate(last_, subject, /*is_last=*/true);
  keep_if_best(last_, subject);
  recorder_->follow_evaluation(last_);
}

RunSummary RunKeeper::finish(VersionedModel& subject, const std::string& stopped_by) {
  if (repeated_) return *repeated_;
  progress_.finish();
  if (last_.round > 0) reductions_.warn_of_unseen_names();
  if (const std::string lag = times_->lag_of_emulation(); !lag.empty())
    log_warning("devices.emulated = true: " + lag);
  // Clients that keep a state may be in the middle of a round; what they had at the last commit is gone.
  if (!services_.save_clients && subject.can_save()) save_now(subject);
  if (privacy_) privacy_->sync();
  folder_.check_still_held();
  services_.save_model(*subject.model(), folder_.model());
  if (stopped_by == "signal") evaluate_stopped(subject);
  if (privacy_) is_best_written_ = false;  // all rounds have chosen it, so it states their epsilon
  save_best(subject);
  RunSummary summary = recorder_->summary(
      services_.remote_sha256 ? services_.remote_sha256() : sha256(subject.model()->values), stopped_by);
  summary.wall_s = wall_s();
  if (unscored_) {
    summary.final_measures = measures_of(*unscored_);
    summary.final_measures.accuracy.reset();
  }
  summary.metric = best_round_.metric().name;
  if (summary.metric == "accuracy" && summary.final_measures.are_of_numbers()) summary.metric = "r2";
  const Metric* const stand_in =
      best_round_.metric().stand_in(summary.final_measures, !summary.sites.empty());
  if (stand_in != nullptr) summary.metric = stand_in->name;
  if (const BestRound::Record& best = best_round_.best(); best.round > 0 && !tests_on_protected_rows()) {
    summary.best_round = best.round;
    summary.best_metric = stand_in != nullptr ? std::abs(best.value) : best.value;
  }
  if (const auto seed = privacy_plan(options_).insecure_seed)
    summary.insecure_seed = static_cast<std::int64_t>(*seed);
  // Rounds that were stopped, or lost in a restart, have released updates too.
  summary.epsilon = epsilon();
  summary.epsilon_outsiders = epsilon_outsiders();
  summary.processes = times_->processes();
  summary.straggler = times_->straggler();
  summary.not_covered = privacy_limits(options_);
  summary.advisory_keys = services_.advisory_keys;
  if (services_.spilled_bytes) summary.spilled_mb = static_cast<double>(services_.spilled_bytes()) * 1e-6;
  folder_.check_still_held();
  write_atomically(folder_.summary(), to_json(summary) + "\n",
                   folder_.has_secret_records() ? Readers::owner : Readers::by_umask);
  return summary;
}

std::optional<CheckpointReader> RunKeeper::resume(VersionedModel& subject, bool journaled) {
  std::optional<Round> round;
  if (options_.flag("run.resume")) round = latest_checkpoint(folder_.checkpoint_dir());
  if (!round) {
    const bool goes_on = options_.flag("run.resume") &&
                         (has_content(folder_.metrics()) || has_content(folder_.privacy_ledger()));
    recorder_.emplace(folder_.metrics(), target_of(options_));
    begin_privacy(goes_on, {}, journaled);
    take_over_folder(journaled);
    return std::nullopt;
  }
  CheckpointReader reader(checkpoint_path(folder_.checkpoint_dir(), *round));
  if (!has_identity_of(options_, reader))
    throw ConfigError(
        refusal_to_resume(options_, folder_, keys_changed_since(options_, stored_identity(folder_, &reader))));
  digest_ = reader.pod<std::uint64_t>(kDigestSection);
  subject.restore(reader);
  begin_privacy(true, {*round, reader.has("ledger") ? reader.pod<std::uint64_t>("ledger") : 0}, journaled);
  recorder_ = RunRecorder::resume(folder_.metrics(), target_of(options_), reader.text("history"));
  if (is_simulated() && reader.has(kClocksSection)) clocks_.assign_range(reader.array<Seconds>(kClocksSection));
  best_round_.restore(reader, *recorder_);
  if (reader.has(kBestSection) && best_round_.best().round > 0)
    best_ = std::make_shared<Parameters>(Parameters{nullptr, reader.read_floats(kBestSection)});
  if (!has_copied_shards(options_)) restore_best_files(folder_, best_round_.best().round);
  // The checkpoint's round may have ended the run.
  if (*round < rounds_ && best_round_.is_evaluation_round(*round)) {
    if (has_reached_target(options_, recorder_state_from_json(reader.text("history"))))
      end_ = "target_accuracy";
    if (best_round_.is_out_of_patience(*round)) end_ = kOutOfPatience;
  }
  if (best_round_.reaches_target(*round)) end_ = kAtTarget;
  wall_.round_began_s = wall_.offset_s = recorder_->wall_s();
  checkpoints_.resume_at(*round);
  progress_.start_at(*round, wall_.offset_s);
  const RunSummary totals = recorder_->summary("", "");
  progress_.add_bytes(totals.bytes_up, totals.bytes_down, totals.bytes_control);
  take_over_folder(journaled);
  return reader;
}

void RunKeeper::repeat(RunSummary summary, std::shared_ptr<const Parameters> model) {
  repeated_ = std::move(summary);
  repeated_model_ = std::move(model);
  end_ = repeated_->stopped_by.c_str();
  recorder_.emplace("/dev/null", std::nullopt);
  checkpoints_.resume_at(repeated_->rounds);
  std::error_code ignored;
  std::filesystem::remove(folder_.journal(), ignored);  // a server may be killed before it does so
}

// Not before the configuration is known to fit: a refused start leaves the run as it was.
void RunKeeper::take_over_folder(bool journaled) {
  folder_.guard_record(folder_.metrics());
  folder_.guard_record(folder_.privacy_ledger());
  events_.open(folder_,
               options_.schema().find("run.tensorboard") != nullptr && options_.flag("run.tensorboard"));
  if (!options_.flag("run.resume")) return;
  // The summary would go on saying that the run has finished.
  if (std::error_code ignored; summary_of_finished_run(folder_)) std::filesystem::remove(folder_.summary(), ignored);
  folder_.write_config(options_);
  // An earlier journal would not have the rounds of this process.
  if (std::error_code ignored; !journaled) std::filesystem::remove(folder_.journal(), ignored);
}

// A resumed run goes on with what was spent, also after its last checkpoint.
void RunKeeper::begin_privacy(bool goes_on, const LedgerMark& mark, bool journaled) {
  if (!privacy_plan(options_).is_private()) return;
  if (goes_on) {
    privacy_ = RunPrivacy::resume(options_, folder_.privacy_ledger(), mark);
  } else {
    privacy_.emplace(options_, folder_.privacy_ledger());
  }
  if (mark.version >= rounds_ || privacy_->counting() != Counting::rounds) return;
  if (journaled && has_content(folder_.journal())) return;  // its open round may be paid for
  if (!(journaled ? privacy_->allows_round() : open_round(mark.version + 1)))
    throw RunError("privacy.target_epsilon = " + options_.raw("privacy.target_epsilon") +
                   ": this run has spent it; the model of its last round is in " + folder_.path().string());
}

std::optional<std::uint64_t> RunKeeper::ledger_bytes() const {
  if (!privacy_ || !has_noisy_sums(privacy_plan(options_).placement)) return std::nullopt;
  return privacy_->bytes();
}

Round RunKeeper::continue_ledger(std::uint64_t origin) {
  privacy_ = RunPrivacy::resume(options_, folder_.privacy_ledger(), {0, origin, origin});
  return privacy_->paid_round();
}

bool RunKeeper::open_round(Round round) {
  return !privacy_ || round > rounds_ || privacy_->counting() != Counting::rounds ||
         noted(privacy_->open_round(round));
}

// On disk before the release leaves this process. Of a simulation nothing leaves but checkpoints and the
// model, which see to it themselves: rounds may be shorter than a disk's answer.
bool RunKeeper::noted(bool allowed) {
  if (allowed && !is_simulated()) privacy_->sync();
  if (allowed && services_.spent) services_.spent(privacy_->epsilon());
  return allowed;
}

bool RunKeeper::spend(const SendModel& send) {
  // The steps of a secure sum release nothing.
  return !privacy_ || privacy_->counting() != Counting::participations ||
         send.terms.task != WorkTerms::kTrain || noted(privacy_->spend(send.round, send.clients));
}

bool RunKeeper::spend_grant(Round round) {
  return !privacy_ || privacy_->counting() != Counting::grants || noted(privacy_->open_round(round));
}

std::uint64_t RunKeeper::grants_left() const {
  return privacy_ ? privacy_->rounds_left() : std::numeric_limits<std::uint64_t>::max();
}

// Checkpoints then have the best model too, so that a resumed run takes back a file of a round that it repeats.
bool RunKeeper::keeps_best() const {
  return !services_.remote_sha256 && (privacy_ || best_->values.size() <= kMostKeptFloats);
}

void RunKeeper::save_best(const VersionedModel& subject) {
  // Protected examples must not choose among the models.
  if (tests_on_protected_rows()) best_ = nullptr;
  if (!best_ || is_best_written_) return;
  if (!best_->layout) best_ = std::make_shared<Parameters>(Parameters{subject.model()->layout, best_->values});
  folder_.check_still_held();
  services_.save_model(*best_, folder_.best_model());
  is_best_written_ = true;
  if (!keeps_best()) best_ = nullptr;
}

void RunKeeper::checkpoint(VersionedModel& subject, std::uint64_t client_files) {
  // First all that the checkpoint refers to.
  save_best(subject);
  if (!best_ && !has_copied_shards(options_)) keep_best_files(folder_, best_round_.best().round);
  recorder_->sync();
  CheckpointWriter writer;
  writer.add_pod(kDigestSection, digest_);
  writer.add_text(kSettingsSection, identity_);
  writer.add_text("history", recorder_->state());
  if (!clocks_.empty()) writer.add_array(kClocksSection, std::span<const Seconds>(clocks_));
  best_round_.save(writer);
  if (best_) writer.add_floats(kBestSection, best_->values);
  subject.save(writer);
  if (services_.strategy != nullptr) services_.strategy->save(writer);
  if (services_.save_clients) services_.save_clients(writer);
  if (privacy_) {
    privacy_->sync();
    writer.add_pod("ledger", privacy_->bytes());
  }
  folder_.check_still_held();
  checkpoints_.write(writer, subject.version(), client_files);
  if (services_.saved) services_.saved(subject.version());
}

double RunKeeper::wall_s() const {
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - wall_.start;
  return wall_.offset_s + elapsed.count();
}

}  // namespace gossamer
