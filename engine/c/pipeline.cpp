// gossamer_pipeline(): pipeline parallelism over the caller's stages.
#include <algorithm>
#include <optional>
#include <string>

#include "core/error.h"
#include "core/metrics/metrics.h"
#include "core/run_folder.h"
#include "core/text/text.h"
#include "engine/c/called_stages.h"
#include "engine/c/calls.h"
#include "engine/defaults/defaults.h"
#include "engine/settings/configuration.h"
#include "engine/settings/foreign_loop.h"
#include "engine/tensors/tensor_file.h"
#include "pipeline/plan.h"

namespace gossamer {
namespace {

void check_callback_pipeline_settings(const Options& options) {
  const std::vector<std::string> unsupported{"model.initial",      "client.class_weights",
                                             "client.random_crop", "client.random_flip",
                                             "client.processes",   "run.seeds"};
  for (const OptionSpec& spec : options.schema().specs()) {
    if (options.changed(spec.key) &&
        (effect_in_foreign_loop(options.schema(), spec) == EffectInForeignLoop::built_in ||
         std::ranges::contains(unsupported, spec.key)))
      throw ConfigError(
          spec.key + " = " + options.raw(spec.key) +
          ": only used with the CLI's models and data, not with a list of stages; leave it out");
  }
}

void pin_setting(Options& options, const std::string& key, const std::string& value) {
  if (!adopt_fact(options, key, value, "by the stages and their data"))
    throw ConfigError(key + " = " + options.raw(key) + ": the stages and their data make it " + value +
                      "; leave it out" +
                      (key == "data.clients" ? ", and list one data set per pipeline" : ""));
}

void resolve_pipeline_options(Options& options, const gossamer_stages& model, const ModelOutline& outline,
                              std::int32_t part) {
  const bool simulates = part == GOSSAMER_PIPELINE_SIMULATE;
  check_callback_pipeline_settings(options);
  pin_setting(options, "pipeline.stages", std::to_string(model.stage_count));
  pin_setting(options, "pipeline.cuts", joined(outline.possible_cuts(), ","));
  if (simulates) pin_setting(options, "data.clients", std::to_string(model.pipelines));
  if (!simulates && model.pipelines != 1)
    throw wrong_call_error("a process of a run over the network has the data of one pipeline");
  if (part != GOSSAMER_PIPELINE_JOIN && model.test_examples == 0)
    pin_setting(options, "server.evaluate", "never");
  choose_shape(options);
  resolve(options, simulates ? RunsIn::simulation : RunsIn::zmq);
  if (options.integer("client.batch_size") == 1 && smallest_micro_batch(outline) > 1)
    throw ConfigError("client.batch_size = 1: the model has batch norm; expected 0, or 2 or more");
}

// Returns the run folder, if this process has one.
std::string run_callback_pipeline(Options given, std::int32_t part, const gossamer_stages& model) {
  RunSetup setup{.options = std::move(given)};
  if (part == GOSSAMER_PIPELINE_SIMULATE) setup.place = RunsIn::simulation;
  CallbackPipelineHost stages(model, setup.options);
  const ModelOutline& outline = stages.outline();
  resolve_pipeline_options(setup.options, model, outline, part);
  setup.stop_requested = [&] {
    gossamer_stage_call poll{};
    poll.task = GOSSAMER_STAGE_POLL;
    return stages.call(poll).stop != 0;
  };
  const std::int64_t shard = part == GOSSAMER_PIPELINE_SERVE ? setup.options.integer("server.id") : 0;
  if (part == GOSSAMER_PIPELINE_JOIN || shard > 0) {
    join_pipelines(setup, stages, shard);
    return "";
  }
  setup.recorded = [&](const RoundMetrics& metrics) {
    const std::string line = to_json(metrics);
    gossamer_stage_call recorded{};
    recorded.task = GOSSAMER_STAGE_RECORDED;
    recorded.text = line.c_str();
    recorded.last_round = setup.options.integer("run.rounds");
    stages.call(recorded);
  };
  if (PipelinePlan(setup.options).has_server) {
    setup.initial = stages.initial_whole_model();
    setup.evaluate = std::bind_front(&CallbackPipelineHost::evaluate_whole_model, &stages);
    setup.save_model = [](const Parameters& whole, const std::filesystem::path& path, SpentEpsilons) {
      write_tensor_file(RunFolder::described(path), whole);
    };
  } else {
    setup.initial = std::make_shared<const Parameters>(
        Parameters{std::make_shared<const ParameterLayout>(outline.tensors(outline.whole())), {}});
  }
  if (part == GOSSAMER_PIPELINE_SIMULATE) return simulate_pipelines(setup, stages).folder.string();
  const std::optional<RunResult> result = serve_pipelines(setup, stages);
  return result ? result->folder.string() : "";
}

}  // namespace
}  // namespace gossamer

gossamer_status gossamer_pipeline(const char* const* settings, size_t count, int32_t part,
                                  const gossamer_stages* model, const char** folder) {
  return gossamer::catch_as_status([&] {
    thread_local std::string text;
    *gossamer::not_null(folder, "folder") = "";
    if (gossamer::not_null(model, "model")->size < sizeof *model)
      throw gossamer::wrong_call_error("size = " + std::to_string(model->size) +
                                       "; expected sizeof(gossamer_stages)");
    if (part < GOSSAMER_PIPELINE_SIMULATE || part > GOSSAMER_PIPELINE_JOIN)
      throw gossamer::wrong_call_error("part = " + std::to_string(part) +
                                       "; expected a GOSSAMER_PIPELINE constant");
    gossamer::redirect_log_to_host();
    text = gossamer::run_callback_pipeline(gossamer::parse_c_settings(settings, count), part, *model);
    *folder = text.c_str();
  });
}
