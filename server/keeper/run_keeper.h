#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/evaluator.h"
#include "core/metrics/event_file.h"
#include "core/metrics/metrics.h"
#include "core/progress.h"
#include "core/run_folder.h"
#include "core/versioned_model.h"
#include "server/coordinator.h"
#include "server/keeper/best_round.h"
#include "server/keeper/reduction_checks.h"
#include "server/keeper/run_checkpoints.h"
#include "server/run_privacy.h"

namespace gossamer {

class Strategy;
class TimeBook;

// What a run needs from those who know models and clients.
struct RunServices {
  std::function<Evaluation(const Parameters&)> evaluate;
  std::function<void(const Parameters&, const std::filesystem::path&)> save_model;
  // Adds the states of clients that live in the coordinator's own process; empty where they keep none.
  std::function<void(CheckpointWriter&)> save_clients;
  // Hears of each round as it is recorded; may be empty.
  std::function<void(const RoundMetrics&)> recorded;
  // Hears of each checkpoint once it is on disk; may be empty.
  std::function<void(Round version)> saved;
  // Hears what all examples are scaled by (data.standardize = shared), before the first evaluation.
  std::function<void(std::span<const float>)> scaled;
  // Bytes of clients' states that have been written to a file for want of memory; empty where none can be.
  std::function<std::uint64_t()> spilled_bytes;
  std::vector<std::string> advisory_keys{};  // for the summary
  // privacy.secure_aggregation = two_servers: waits for the second server's answer to a question.
  std::function<Result<std::vector<std::byte>>(std::span<const std::byte>)> second_server{};
  // Set if the values lie in other processes, and VersionedModel::model() has only their layout. `evaluate`
  // and `save_model` then work on the newest version, so a best one is saved at once.
  std::function<std::string()> remote_sha256{};
  Strategy* strategy = nullptr;  // restored already, if the run resumes
  // Tells other processes of a commit's checkpoint, without waiting. Returns the number of clients' files that
  // make it complete, or 0 if it needs no further one. May be empty.
  std::function<std::uint64_t(Round version)> announce{};
  std::function<double(Round)> learning_rate{};  // empty if it is not known
  std::function<void(double epsilon)> spent{};   // hears the ledger's total before each release; may be empty
  std::function<std::uint64_t()> checkpoint_bytes{};  // a rough size of the next checkpoint; may be empty
};

// What happens to a run's folder, the same under every driver: counts bytes, evaluates, records metrics,
// writes checkpoints, and at the end summary and model. Used by one thread.
class RunKeeper {
 public:
  // `clock` says which time the driver keeps: "virtual" or "wall". `options` and `progress` outlive the
  // keeper.
  RunKeeper(const Options& options, RunFolder folder, std::string clock, ProgressPrinter& progress);

  // To be called first. Where run.resume asks for it and the folder has a checkpoint: puts the subject and
  // the history back and returns the checkpoint, from which the driver restores its clients. Throws
  // ConfigError where the checkpoint was written under a configuration that trains something else, FileError
  // where none is whole.
  // `journaled`: the driver replays a journal next, and then calls open_round().
  std::optional<CheckpointReader> resume(VersionedModel& subject, bool journaled = false);
  // In place of resume(), for a run that has finished: end() is set at once, and nothing is written. `model`
  // is the run's result, and may be null.
  void repeat(RunSummary summary, std::shared_ptr<const Parameters> model);
  // These two are set after repeat().
  const std::optional<RunSummary>& repeated() const noexcept { return repeated_; }
  const std::shared_ptr<const Parameters>& repeated_model() const noexcept { return repeated_model_; }
  // privacy.placement = central or distributed: the ledger's length; otherwise not set.
  std::optional<std::uint64_t> ledger_bytes() const;
  // The ledger's lines from this byte on have paid for the rounds of a journal. Returns the last such round.
  Round continue_ledger(std::uint64_t origin);
  // Pays for a round, if whole rounds are counted. False if that would pass privacy.target_epsilon.
  bool open_round(Round round);
  void set_services(RunServices services);

  // After set_services(), before the first round: run.eval_initial.
  void evaluate_initial(const VersionedModel& subject);

  void count_up(std::uint64_t bytes) noexcept { bytes_.up += bytes; }
  void count_down(std::uint64_t bytes) noexcept { bytes_.down += bytes; }
  void count_control(std::uint64_t bytes) noexcept { bytes_.control += bytes; }

  // For a SendModel of WorkTerms::kUnmask. Waits, and throws as RunServices::second_server.
  Arrived ask_second_server(const SendModel& question);

  // For the summary.
  void note(ClientFault fault);
  void note(const Scaled& scaled) const;

  // What the earlier parts of a resumed run have used of the driver's clock.
  Seconds time_offset() const noexcept { return clocks_.empty() ? recorder_->time_s() : clocks_.front(); }
  // A simulation's clocks at its last commit, which checkpoints keep. The first is the run's: after an evaluation
  // at the clients it is later than the round's time. Empty if unknown.
  const std::vector<Seconds>& virtual_clocks() const noexcept { return clocks_; }
  void set_virtual_clocks(std::vector<Seconds> clocks) noexcept { clocks_ = std::move(clocks); }
  void work_begins();
  // The driver tells it of the processes that train, and passes their notes on.
  const std::shared_ptr<TimeBook>& times() const noexcept { return times_; }
  // Between commits: how far the round is.
  void show(const Progress& round) {
    if (progress_.is_live()) progress_.inside_round(round.round, round.arrived, round.started, wall_s());
  }
  // Of a private run, before a model is sent, or before peers are told to begin a round: notes down what that
  // costs. False where it would pass privacy.target_epsilon: then the run ends, stopped by kOutOfBudget.
  bool spend(const SendModel& send);
  bool spend_grant(Round round);
  // How often spend_grant() will still return true.
  std::uint64_t grants_left() const;
  // After a commit: why the run ends here, if the keeper knows: the next round would pass that budget,
  // run.target_metric is reached, or run.patience is over. Null if it goes on.
  const char* end() const noexcept { return end_; }
  static constexpr const char* kOutOfBudget = "target_epsilon";
  static constexpr const char* kOutOfPatience = "patience";
  static constexpr const char* kAtTarget = "target_metric";
  static constexpr const char* kByStrategy = "strategy";

  // Returns the accuracy if this version was evaluated.
  std::optional<double> commit(const Commit& commit, VersionedModel& subject);
  // Of an earlier process, which had recorded the round and come no further than its next checkpoint.
  void commit_again(const RoundMetrics& metrics, const VersionedModel& subject);
  // Writes a checkpoint out of turn, unless checkpoints are off or this version has one. Requires can_save(),
  // and clients' states as they were at the last commit.
  void save_now(VersionedModel& subject);
  // From now on, commits also save between the rounds of the schedule.
  void add_extra_checkpoints() { checkpoints_.add_extra(wall_s()); }
  // Null before that.
  ExtraCheckpoints* extra_checkpoints() const noexcept { return checkpoints_.extra(); }
  // Before the commit of this round, if it cannot be saved.
  void skip_checkpoint(Round round) noexcept { checkpoints_.skip(round); }
  // Likewise, if the subject lacks that round's model.
  void skip_evaluation(Round round) noexcept { best_round_.skip(round); }
  // After a signal: returns whether the last complete round is saved, or will be by finish(). Otherwise the
  // next commit saves its round, and ends the run.
  bool try_to_stop(const VersionedModel& subject);
  // Those of the last commit.
  const RoundMetrics& last() const noexcept { return last_; }
  // The round of best_model.pt; 0: there is none yet.
  Round best_round() const noexcept { return best_round_.best().round; }
  // Writes summary and models. `stopped_by`: rounds, target_accuracy, patience, signal, or why the run
  // failed.
  RunSummary finish(VersionedModel& subject, const std::string& stopped_by);

  // Spent so far; not set unless the run is private.
  std::optional<double> epsilon();
  // Likewise; only with privacy.placement = distributed.
  std::optional<double> epsilon_outsiders() const;
  bool is_simulated() const noexcept { return clock_ == "virtual"; }
  const RunFolder& folder() const noexcept { return folder_; }
  // After resume(): the Options::digest() with which the run began.
  std::uint64_t first_digest() const noexcept { return digest_; }

 private:
  void checkpoint(VersionedModel& subject, std::uint64_t client_files = 0);
  void record(const RoundMetrics& metrics, const VersionedModel& subject);
  // Returns whether this round's model is now the best.
  bool keep_if_best(const RoundMetrics& metrics, const VersionedModel& subject);
  void evaluate_stopped(const VersionedModel& subject);
  void save_best(const VersionedModel& subject);
  bool keeps_best() const;
  void evaluate(RoundMetrics& metrics, const VersionedModel& subject, bool is_last);
  bool tests_on_protected_rows() const;
  void take_over_folder(bool journaled);
  // `goes_on`: something may have been released before.
  void begin_privacy(bool goes_on, const LedgerMark& mark, bool journaled);
  bool noted(bool allowed);
  double wall_s() const;

  const Options& options_;
  const std::string identity_;
  std::uint64_t digest_;
  RunFolder folder_;
  RunServices services_;
  std::string clock_;
  std::vector<Seconds> clocks_;
  ProgressPrinter& progress_;
  RunCheckpoints checkpoints_;
  std::optional<RunPrivacy> privacy_;
  bool gave_up_sum_ = false;  // in this process
  const char* end_ = nullptr;
  std::optional<RunRecorder> recorder_;  // from the constructor, or from resume()
  struct {
    std::chrono::steady_clock::time_point start = std::chrono::steady_clock::now();
    double offset_s = 0, round_began_s = 0;
  } wall_;
  Round rounds_;
  // The best model; once it is written, only if keeps_best(). That of a checkpoint has no layout yet.
  std::shared_ptr<const Parameters> best_;
  bool is_best_written_ = false;
  std::optional<RunSummary> repeated_;
  std::shared_ptr<const Parameters> repeated_model_;
  RoundMetrics last_;
  struct {
    std::uint64_t up = 0, down = 0, control = 0;
  } bytes_;  // since the last commit
  BestRound best_round_;
  ReductionChecks reductions_;
  EventFile events_;
  std::optional<Evaluation> unscored_;  // the last evaluation, if its round was recorded without AUC
  std::shared_ptr<TimeBook> times_;
};

}  // namespace gossamer
