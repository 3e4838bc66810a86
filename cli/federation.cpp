#include "cli/federation.h"

#include <ATen/Parallel.h>

#include <algorithm>

#include "cli/added/added_strategy.h"
#include "cli/added/app_settings.h"
#include "cli/run/initial_model.h"
#include "cli/run/initial_scale.h"
#include "cli/run/model_files.h"
#include "cli/run/notices.h"
#include "cli/run/teacher_setup.h"
#include "cli/run/trained_start.h"
#include "cli/stages/pipelines.h"
#include "cli/stages/split_run.h"
#include "client/evaluator.h"
#include "client/trainers/federated_model.h"
#include "core/cohort/cohort_size.h"
#include "core/logging.h"
#include "core/resumed_folder.h"
#include "core/settings/added_methods.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "core/settings/strategy_rules.h"
#include "core/settings/sync_kind.h"
#include "core/system/launcher.h"
#include "datasets/checks/data_limits.h"
#include "datasets/on_demand/pass_results.h"
#include "datasets/preparation/shared_scale.h"
#include "datasets/splits/absent_data.h"
#include "datasets/splits/content_split.h"
#include "engine/coordinators.h"
#include "engine/defaults/data.h"
#include "engine/defaults/defaults.h"
#include "engine/defaults/guesses.h"
#include "engine/rules/configuration_checks.h"
#include "engine/rules/forecast.h"
#include "engine/rules/notices.h"
#include "engine/settings/configuration.h"
#include "models/files/described_model.h"
#include "models/losses.h"
#include "models/torchscript/module_checksum.h"
#include "server/phases/registry.h"

namespace gossamer {
namespace {

constexpr const char* kMeasuredScale = "the means and deviations of all clients' examples";

// On average; of endlessly many clients, over the first ones. 0, not known, if each has a file of its own.
double examples_a_client(const Options& options, const FederatedData& data) {
  if (options.flag("data.own")) return 0;
  const bool holds_out_protected = is_private_run(options) && splits_by_content(options) && data.source().held_out;
  const ClientId counted = holds_out_protected ? data.clients() : std::min<std::int64_t>(data.clients(), 100'000);
  double examples = 0;
  for (ClientId client = 0; client < counted; ++client)
    examples += static_cast<double>(data.examples(client));
  // Only the total is public: the content of a row decides whether it is held out.
  if (holds_out_protected)
    examples = (examples + static_cast<double>(data.test()->size())) * (1 - test_fraction(options));
  return examples / static_cast<double>(counted);
}

// Whether the user has chosen data.fill. DP-SGD measures none, and needs that of model.initial at all sites.
bool has_public_fill(const Options& given, const Options& options) {
  const std::string& fill = given.text("data.fill");
  if (fill.empty()) return has_example_noise(options);
  if (fill == given.text("data.measured_fill")) return false;
  if (!given.flag("run.resume")) return true;
  const std::filesystem::path stored = RunFolder(resumed_folder(given)).config();
  return !std::filesystem::exists(stored) || measured_fill_in(read_config(stored)).empty();
}

bool has_other_examples(const Options& given, const Options& loaded) {
  const char* const key = "data.checksum";
  return given.is_stored(key) && given.changed(key) && loaded.changed(key) && given.text(key) != loaded.text(key);
}

// The part of stand_in_for_sites() that needs the data.
void do_work_of_sites(const Options& given, Options& options, const FederatedData& data, bool tells) {
  const bool measures = scales_together(options) && options.text("data.shared_scale").empty();
  const bool evaluates = evaluates_at_clients(given) && evaluates_at_server(options);
  if (measures) measure_shared_scale(options, data);
  if (!tells || (!measures && !evaluates)) return;
  log_info(std::string("these rounds cannot ask the sites, so this process, which has all their data, ") +
           (measures ? "computes the normalization statistics" : "") + (measures && evaluates ? " and " : "") +
           (evaluates ? "evaluates on all held-out examples" : ""));
  if (kind_of_sync(options) == SyncKind::single_updates && !are_peers(options) &&
      given.source("run.rounds").origin == Origin::given)
    log_info("sync.mode = async: each round is a single update, so " + std::to_string(cohort_size(options)) +
             " of them train as much as one round of bsp");
}

}  // namespace

void measure_shared_scale(Options& options, const FederatedData& data) {
  if (const auto stored = stored_value(options, "data.shared_scale"))
    options.set("data.shared_scale", *stored, {Origin::stored, "as in the run that is resumed"});
  if (data.shared_scale()->settle(given_scale(options))) return;
  FeatureSums all(shared_width(options, data.shape()));
  for (ClientId client = 0; client < data.clients(); ++client) all.add(data.shared_scale()->measure(client));
  if (!data.shared_scale()->settle(all.scale()))
    throw ConfigError("data.standardize = shared: the features have no finite means and deviations");
  options.fit("data.shared_scale", scale_text(all.scale()), kMeasuredScale);
}

Federation::Federation(const CommandLine& line)
    : Federation(line, line.command == "client"   ? DataUser::client
                       : line.command == "server" ? DataUser::server
                                                  : DataUser::all_clients) {}

Federation::Federation(const CommandLine& line, DataUser user) : ProgramRun(line) {
  at::set_num_threads(1);
  place = line.command == "simulate"                             ? RunsIn::simulation
          : line.command == "train"                              ? RunsIn::mpi
          : line.command == "server" || line.command == "client" ? RunsIn::zmq
                                                                 : RunsIn::anywhere;
  if (place == RunsIn::anywhere) check_settled(options);
  if (line.command == "client") {  // clients are sent the server's
    initial_of_site = options.text("model.initial");
    options.set("model.initial", "");
  }
  const bool begins_run = place != RunsIn::anywhere && line.command != "client";
  const bool is_new_run = begins_run && !continues_stored_run(options);
  const bool is_new_private_run = is_new_run && is_private_run(options);
  InitialScale initial_scale;
  const auto read_data = [&] {
    take_keys_of_initial_model(options, user);
    if (begins_run) initial_scale = InitialScale::of(options);
    initial_scale.take_as_constants(options);
    is_fill_given = !options.text("data.fill").empty();
    choose_shape(options);
    withdraw_guesses_of_data(options, place);
    if (begins_run && is_private_run(options)) use_public_characters(options);
    if (is_new_private_run) options.unset("data.shared_scale");  // an earlier run has measured it
    data = with_labels_of_module(options, make_dataset(options, user, is_new_run));
  };
  read_data();
  if (is_new_run && has_other_examples(line.options, options)) {
    log_info("these are not the examples of the configuration's run, so its values are chosen anew");
    options = line.options;
    options.forget_stored();
    data.reset();
    read_data();
  }
  if (is_new_private_run) require_public_names(options, data->shape());
  has_data = user != DataUser::server || !needs_no_data(options);
  choose_default_model(options, data->shape());
  refuse_if(is_new_run && options.text("model.loss") == "nll" && !has_users_module(options), options, "model.loss",
            "is for a module that returns log-probabilities, and built-in models return logits; use "
            "model.loss = cross_entropy");
  const auto settle = [&](Options& any) { resolve(any, place, examples_a_client(any, *data)); };
  const bool keeps_zeros = is_new_run && keep_pruning(options, settle);
  const Options given = options;
  settle(options);
  if (place != RunsIn::anywhere && evaluates_at_clients(given)) check_tested(options, *data);
  if (begins_run) announce_guesses(given, options);
  if (is_new_private_run && never_evaluates(options) && !never_evaluates(line.options))
    log_info("the run has no metrics, since its test examples are protected; data.test_path gives public ones");
  if ((place == RunsIn::mpi || place == RunsIn::zmq) && !options.text("model.file").empty())
    options.set("model.file_checksum", module_checksum(options.text("model.file"), has_own_loss(options)));
  if (place != RunsIn::anywhere) inherited = set_up_teacher(options, *data, line.command == "client");
  keep_measured(options, data->shape());
  options.set("data.measured_fill", has_public_fill(line.options, options) ? "" : options.text("data.fill"));
  const bool is_first = place != RunsIn::mpi || find_launch().value_or(Launch{}).rank == 0;
  if (place != RunsIn::anywhere && is_pipelined(options)) {
    outline_pipelines(*this);
  } else if (place != RunsIn::anywhere && is_split_learning(options)) {
    set_up_split(*this);
  } else {
    make_whole_model();
    const bool has_loop = is_added(options, "algorithm.name");
    if (keeps_zeros) fit_sparsity(options, *model);
    if (begins_run && is_private_run(options)) check_frozen_batch_norm(options, *model, is_new_private_run);
    if (begins_run && is_first && !model->traits().predicts())
      log_info("the run has no built-in metrics, since " +
               model->traits().misfit.substr(0, model->traits().misfit.find(';')));
    if (place != RunsIn::anywhere && is_first && has_data && !has_loop && !is_added(options, kStrategyKey))
      warn_of_unread_settings(options);
    // Outside a simulation, a loop reads its settings in other processes.
    added_strategy = make_added_strategy(options, model->layout(), place == RunsIn::simulation || !has_loop);
    strategy = added_strategy.get();
    if (begins_run && is_first) announce_forecast({given, options, *model->layout(), settle});
    if (begins_run && is_first && has_data) announce_single_batches(options, examples_a_client(options, *data));
  }
  if (place != RunsIn::anywhere) {
    const ModelTraits traits = model ? model->traits() : ModelTraits();
    choose_default_metric(options, traits.is_scored(), traits.has_loss);
    check_metric(options, data->shape(), traits);
  }
  initial_scale.take_as_shared(options, *data);
  initial_scale.warn_of_differences(options, *data, has_data);
  if (place != RunsIn::anywhere && !can_ask_clients(options))
    do_work_of_sites(given, options, *data, begins_run && is_first);
  if (place != RunsIn::anywhere) warn_of_unpooled_rows(options, *data, is_fill_given);
  if (line.command == "server" && is_fill_given && options.flag("data.own") && options.changed("data.measured_fill"))
    log_warning("data.fill is an earlier run's, and may be measured, so it stays at the server; a site without it fills in its own means");
  examples.classes = data->shape().classes;
  if (scales_together(options)) examples.scale_width = shared_width(options, data->shape());
  examples.given_scale = given_scale(options);
  save_model = std::bind_front(save_run_model, std::ref(*this));
  scaled = [this](std::span<const float> scale, const RunFolder* folder) {
    data->shared_scale()->settle(scale);
    Options settled = options;
    settled.fit("data.shared_scale", scale_text(scale), kMeasuredScale);
    if (folder != nullptr) folder->write_config(settled);
  };
  print_rounds();
  if (const auto passes = data->source().passes) {
    opened = [passes, open = std::move(opened)](const RunFolder& folder) {
      passes->save(folder.path());
      if (open) open(folder);
    };
  }
}

void Federation::make_whole_model() {
  model = make_federated_model(options, data->shape());
  if (const std::string warning = model->warning(); !warning.empty()) log_warning(warning);
  check_prunable(options, *model->layout());
  if (const std::string& file = options.text("model.initial"); !file.empty()) {
    announce_new_head(file, load_initial_model(options, *model));
    initial_kind = kind_of_initial_model(options);
  }
  if (!is_split_learning(options)) {  // whose noise is on activations
    check_example_gradients(options, *model);
    announce_privacy(options, *data);
  }

  initial = std::make_shared<Parameters>(
      Parameters{model->layout(), FloatBuffer(model->values().begin(), model->values().end())});
  began = [this] { model->drop_values(); };
}

void Federation::evaluate_by(std::function<Evaluation(const Parameters&)> evaluator) {
  evaluate = [this, evaluator = std::move(evaluator)](const Parameters& version) {
    return in_units(evaluator(version), *data, std::nullopt);
  };
}

void Federation::report(const RunResult& result) const {
  announce_lacks(for_release(*this, describe_model(*this), {}),
                 RunFolder::described(RunFolder(result.folder).model()));
  announce_outcome(options, result.summary, !model || model->traits().is_scored() ? examples.classes : 0);
  if (model && has_data && result.summary.final_test_accuracy && may_compare_with_start(options) &&
      result.summary.stopped_by != "signal")
    warn_of_lost_start(options, data->test(), measures_of(result.summary));
  warn_of_overfitting(options, RunFolder(result.folder), data->shape().features.size() > 1);
  if (options.changed("client.class_weights"))
    log_info("client.class_weights = " + options.text("client.class_weights") +
             ": the model's probabilities overstate the classes with large weights");
  print_outcome(result, "model.pt, model.safetensors");
}

}  // namespace gossamer
