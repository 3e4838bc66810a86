#include "engine/run.h"

#include <cmath>
#include <exception>
#include <filesystem>
#include <ostream>
#include <utility>

#include "core/checkpoint.h"
#include "core/error.h"
#include "core/errors/data_error.h"
#include "core/logging.h"
#include "core/optimizers/learning_rate.h"
#include "core/settings/course.h"
#include "core/settings/line_search.h"
#include "core/settings/run_kind.h"
#include "engine/changed_course.h"
#include "engine/coordinators.h"
#include "engine/finished_run.h"
#include "engine/fleet/second_link.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "engine/tensors/tensor_server.h"
#include "privacy/privacy_plan.h"
#include "server/phases/scaling.h"
#include "server/strategy/strategy.h"

namespace gossamer {
namespace {

RunServices with_host_callbacks(RunServices services, const RunSetup& setup, RunKeeper& keeper) {
  services.evaluate = setup.evaluate;
  services.recorded = [&setup, driver = std::move(services.recorded)](const RoundMetrics& metrics) {
    if (driver) driver(metrics);
    if (setup.recorded) setup.recorded(metrics);
  };
  services.second_server = second_server_link(setup.options, setup.stop_requested);
  // The learning rate of a user's loop is unknown unless the settings give one.
  const LearningRate rate(setup.options);
  const bool is_known = !setup.options.flag("server.tensors_only") || setup.options.changed("client.lr") ||
                        setup.options.find_input("client.lr") != nullptr || !rate.is_constant();
  if (is_known && !has_line_search(setup.options))
    services.learning_rate = [rate](Round round) { return rate.at(round); };
  services.spent = setup.spent;
  services.strategy = setup.strategy;
  services.advisory_keys = setup.advisory_keys;
  services.save_model = [&](const Parameters& version, const std::filesystem::path& path) {
    setup.save_model(version, path, {keeper.epsilon(), keeper.epsilon_outsiders()});
  };
  services.scaled = [&](std::span<const float> scale) {
    if (setup.scaled) setup.scaled(scale, &keeper.folder());
    log_info("all examples are scaled by what the clients' features have together (data.shared_scale in " +
             keeper.folder().config().string() + ")");
  };
  return services;
}

// Restores all but the subject. `folder` is null if its files must stay as they are.
void restore_from(const CheckpointReader& checkpoint, const RunSetup& setup, const Driving& driving,
                  const RunFolder* folder) {
  if (setup.scaled && checkpoint.has(kScaleSection)) setup.scaled(checkpoint.floats(kScaleSection), folder);
  if (setup.strategy != nullptr) setup.strategy->restore(checkpoint);
  if (driving.restore_clients) driving.restore_clients(checkpoint);
}

// Logs where the run resumes. `round` is the checkpoint's, or 0 without a checkpoint.
void announce_resumption(const RunFolder& folder, Round round, bool journaled) {
  std::error_code ignored;
  const bool replays = journaled && std::filesystem::exists(folder.journal(), ignored);
  const std::string place = folder.path().string();
  if (round == 0 && !replays)
    return log_info("run.resume: no checkpoint in " + place + ", so the run begins at round 1");
  log_info("run.resume: the run in " + place + " resumes from " +
           (round > 0 ? "its checkpoint of round " + std::to_string(round) : "round 1") +
           (replays ? ", with the later updates in its journal" : ""));
}

// Puts the subject and the clients of a finished run back, if it has the checkpoint of its last round.
bool restore_finished_run(const RunSetup& setup, VersionedModel& subject, const RunKeeper& keeper,
                          const Driving& driving) {
  const std::filesystem::path folder = keeper.folder().checkpoint_dir();
  const Round last = keeper.repeated()->rounds;
  if (!can_resume(setup.options) || latest_checkpoint(folder) != last) return false;
  const CheckpointReader checkpoint(checkpoint_path(folder, last));
  subject.restore(checkpoint);
  restore_from(checkpoint, setup, driving, nullptr);
  return true;
}

// A change is recorded before it takes effect, so a kill may have left one behind a finished run's last
// round.
void forget_void_changes(const Options& options, const RunFolder& folder, Round rounds) {
  std::vector<SettingChange> changes = read_changes(folder.path());
  const auto is_void = [&](const SettingChange& change) {
    return change.after_round >= rounds && options.schema().find(change.setting) != nullptr &&
           options.raw(change.setting) != change.value;
  };
  if (std::erase_if(changes, is_void) > 0) write_changes(folder.path(), changes);
}

// Returns the initial model's hash under DP-SGD, else nothing. Each noisy step changes the model, and a
// client that skips or fails sends zeros, so an unchanged hash shows that no client has trained.
std::string initial_hash_under_dp_sgd(const RunSetup& setup) {
  const PrivacyPlan plan = privacy_plan(setup.options);
  const bool applies = setup.initial && plan.placement == Placement::example && plan.noise_multiplier > 0;
  return applies ? sha256(setup.initial->values) : std::string();
}

}  // namespace

FinalModel current_model(const VersionedModel& subject, RunKeeper& keeper) {
  const std::shared_ptr<const Parameters>& model =
      keeper.repeated_model() ? keeper.repeated_model() : subject.model();
  const auto if_finite = [](std::optional<double> epsilon) {
    return epsilon && std::isfinite(*epsilon) ? epsilon : std::nullopt;
  };
  return {{model, model->values},
          keeper.repeated() ? keeper.repeated()->rounds : subject.version(),
          if_finite(keeper.epsilon()),
          if_finite(keeper.epsilon_outsiders())};
}

RunResult run_to_end(RunSetup& setup, VersionedModel& subject, RunFolder folder, Driving driving) {
  const Options& options = setup.options;
  std::optional<RunSummary> finished = summary_of_repeated_run(options, folder);
  if (setup.initial) warn_if_nothing_is_compressed(options, *setup.initial->layout);
  if (setup.initial && options.flag("server.tensors_only"))
    record_or_check_layout(options, folder, *setup.initial->layout);
  if (finished) forget_void_changes(options, folder, finished->rounds);
  if (!finished) change_course(setup, folder, driving.examples_of_peers);
  const std::string untrained = driving.clock == "virtual" ? "" : initial_hash_under_dp_sgd(setup);
  auto final_model = finished && setup.initial ? read_final_model(folder, *setup.initial) : nullptr;
  driving.services.checkpoint_bytes = [of_clients = std::move(driving.services.checkpoint_bytes),
                                       floats = setup.initial ? setup.initial->layout->size() : 0] {
    return floats * sizeof(float) + (of_clients ? of_clients() : 0);
  };
  setup.initial.reset();
  if (setup.began) setup.began();
  announce_choices(options);
  if (driving.clock != "virtual") announce_ignored_device_settings(options);
  if (const std::string& out = options.text("model.out"); !out.empty())
    log_warning("model.out = " + out + ": only a client writes it; this run's model is in its folder");
  std::ostream nowhere(nullptr);
  ProgressPrinter silent(nowhere, ProgressStyle::quiet, options.integer("run.rounds"));
  RunKeeper keeper(options, std::move(folder), driving.clock,
                   setup.progress != nullptr ? *setup.progress : silent);
  Round resumed = 0;
  bool has_client_states = true;
  if (finished) {
    resumed = finished->rounds;
    keeper.repeat(*std::move(finished), std::move(final_model));
    has_client_states = restore_finished_run(setup, subject, keeper, driving);
    log_info("run.resume: the run in " + keeper.folder().path().string() +
             " has finished, and stays as it is");
  } else if (const auto checkpoint = keeper.resume(subject, driving.journaled)) {
    resumed = subject.version();
    restore_from(*checkpoint, setup, driving, &keeper.folder());
  }
  const bool is_repeated = keeper.repeated().has_value();
  if (options.flag("run.resume") && !is_repeated) {
    announce_resumption(keeper.folder(), resumed, driving.journaled);
    announce_changes(keeper.folder(), resumed);
  }
  if (options.integer("data.first_clients") > 0 && are_peers(options))
    log_info("run.resume: the run began with " + options.raw("data.first_clients") +
             " peers and goes on with " + options.raw("data.clients") +
             ", each with client.batch_size = " + options.raw("client.batch_size"));
  if (!options.chosen("server.checkpoint_every") && can_resume(options)) keeper.add_extra_checkpoints();
  if (const auto epsilon = setup.spent ? keeper.epsilon() : std::nullopt) setup.spent(*epsilon);
  if (setup.opened && !is_repeated) setup.opened(keeper.folder());
  keeper.set_services(with_host_callbacks(std::move(driving.services), setup, keeper));

  std::string stopped_by;
  std::exception_ptr failure;
  try {
    keeper.evaluate_initial(subject);
    stopped_by = driving.drive(keeper);
  } catch (const RunError& error) {
    // Defer the failure, so that the model so far is saved and the summary has the reason.
    failure = std::current_exception();
    stopped_by = error.what();
  } catch (const DataError& error) {
    failure = std::current_exception();
    stopped_by = error.what();
  }
  RunSummary summary;
  try {
    summary = keeper.finish(subject, stopped_by);
    if (setup.written && !(is_repeated && keeper.folder().is_up_to_date(keeper.folder().curve())))
      setup.written(keeper.folder());
  } catch (const Error&) {
    if (!failure) throw;  // otherwise the first failure is more informative
  }
  if (failure) std::rethrow_exception(failure);
  // Fail a loop's run in which no client has trained, which early stopping and peers would end normally. A
  // private run hides its number of samples, so it cannot be checked this way.
  const bool is_complete = stopped_by == RunKeeper::kOutOfPatience || stopped_by == "rounds";
  if (is_complete && summary.rounds > 0 && summary.samples_per_s == 0 &&
      options.flag("server.tensors_only") && !is_private_run(options))
    throw RunError("no update counted in " + std::to_string(summary.rounds) + " rounds");
  // Only new rounds count, since a resumed run's initial model may be its trained one.
  if (!untrained.empty() && summary.model_sha256 == untrained && summary.rounds > resumed &&
      stopped_by != "signal")
    throw RunError("no client has trained in " + std::to_string(summary.rounds - resumed) +
                   " rounds, so the model is unchanged; their logs say why");
  warn_of_unfinished_pruning(options, summary);
  announce_spent_budget(options, summary);
  return {std::move(summary), current_model(subject, keeper), keeper.folder().path(), has_client_states,
          is_repeated};
}

}  // namespace gossamer
