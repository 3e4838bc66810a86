#include "cli/stages/pipelines.h"

#include <iostream>

#include "cli/run/dry_run.h"
#include "cli/stages/program_stages.h"
#include "client/evaluator.h"
#include "client/trainers/federated_model.h"
#include "core/tuning.h"
#include "engine/fleet/emulated_network.h"
#include "models/losses.h"
#include "models/stages/stage_models.h"
#ifdef GOSSAMER_HAVE_MPI
#include "comms/mpi/mpi_transport.h"
#endif

namespace gossamer {
namespace {

[[maybe_unused]] constexpr int kLargeBlockMebibytes = 32;

// Calls `run` as the leader of pipelines. A parameter server has the whole model, and evaluates it itself.
template <class Run>
void run_as_leader(Federation& federation, const Run& run) {
  std::optional<Evaluator> evaluator;
  if (PipelinePlan(federation.options).has_server) {
    federation.make_whole_model();
    evaluator.emplace(*federation.model, federation.data->test());
    federation.evaluate_by([&](const Parameters& model) { return evaluator->evaluate(model.values); });
  }
  const std::optional<RunResult> result = run(*make_pipeline_host(federation));
  if (!result) return;
  federation.report(*result);
  if (const auto picture = result->folder / "pipeline.svg";
      federation.verbosity >= 0 && std::filesystem::exists(picture))
    std::cout << "the stages' time lines: " << picture.string() << '\n';
}

}  // namespace

void outline_pipelines(Federation& federation) {
  const Options& options = federation.options;
  const ExampleShape& shape = federation.data->shape();
  const std::string chosen = "pipeline.stages = " + options.raw("pipeline.stages");
  if (has_own_loss(options))
    throw ConfigError("model.loss = module: not possible with " + chosen +
                      "; use one of the built-in losses");
  if (shape.has_label_array())
    throw ConfigError(chosen + ": not possible with arrays as targets (data.path = " +
                      options.text("data.path") + "); leave it out");
  check_training_data(options, shape);
  const ModelOutline model = outline_model(options, shape);
  if (const std::string& cuts = options.text("pipeline.cuts"); cuts.empty()) {
    check_stage_count(model, "pipeline.stages", stage_count(options));
  } else {
    static_cast<void>(cut_at(model, "pipeline.cuts", cuts));
  }
  if (options.integer("client.batch_size") == 1 && smallest_micro_batch(model) > 1)
    throw ConfigError("client.batch_size = 1: the model has batch norm; expected 0, or 2 or more");
  federation.initial = std::make_shared<Parameters>(
      Parameters{std::make_shared<ParameterLayout>(model.tensors(model.whole())), {}});
  static_cast<void>(ShardPlan(*federation.initial->layout, options.integer("server.shards")));
}

int print_pipeline_plan(const Federation& federation) {
  const Options& options = federation.options;
  std::cout << settings_text(federation)
            << pipeline_plan_text(options, outline_model(options, federation.data->shape()));
  return 0;
}

void simulate_stages(Federation& federation) {
  run_as_leader(federation, [&](PipelineHost& host) { return simulate_pipelines(federation, host); });
}

#ifdef GOSSAMER_HAVE_MPI
void train_stages(Federation& federation, MpiSession& session) {
  release_large_blocks(kLargeBlockMebibytes);
  const Options& options = federation.options;
  check_pipeline_ranks(options, session.world_size());
  const std::uint64_t most = max_pipeline_payload(options, outline_model(options, federation.data->shape()));
  const auto transport = at_a_distance(options, make_mpi_transport(session, most));
  const auto run = [&](PipelineHost& host) { return train_pipelines(federation, host, *transport); };
  if (session.rank() == 0) return run_as_leader(federation, run);
  run(*make_pipeline_host(federation));
}
#endif

#ifdef GOSSAMER_HAVE_ZMQ
void serve_stages(Federation& federation) {
  if (const std::int64_t shard = federation.options.integer("server.id"); shard > 0) {
    join_pipelines(federation, *make_pipeline_host(federation), shard);
    return;
  }
  run_as_leader(federation, [&](PipelineHost& host) { return serve_pipelines(federation, host); });
}

void run_stage(Federation& federation) {
  release_large_blocks(kLargeBlockMebibytes);
  if (!join_pipelines(federation, *make_pipeline_host(federation))) note_stop();
}
#endif

}  // namespace gossamer
