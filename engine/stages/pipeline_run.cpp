#include "engine/stages/pipeline_run.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"
#include "core/settings/kept_momentum.h"
#include "core/settings/run_kind.h"
#include "core/settings/stored_values.h"
#include "engine/coordinators.h"
#include "pipeline/pipeline_server.h"
#include "pipeline/resident_model.h"
#include "pipeline/shard_group.h"
#include "server/shards/sharded_coordinator.h"

namespace gossamer {
namespace {

// Returns whether other cuts would give another model. If so, the cuts must not depend on a measurement.
bool do_cuts_matter(const Options& options, const PipelinePlan& plan) {
  return plan.schedule == Schedule::pipedream || plan.compresses || !options.text("model.file").empty() ||
         has_update_compressor(options) || (plan.has_ring() && plan.pipelines > 2);
}

// Returns each stage's blocks. `machine` measures their times, and is null in a simulation.
std::vector<BlockRange> choose_stages(const Options& options, const ModelOutline& model,
                                      PipelineHost* machine) {
  const PipelinePlan plan(options);
  if (const std::string& cuts = options.text("pipeline.cuts"); !cuts.empty())
    return cut_at(model, "pipeline.cuts", cuts);
  check_stage_count(model, "pipeline.stages", plan.stages);
  const std::int64_t batch = options.integer("client.batch_size");
  const std::int64_t parts = plan.schedule == Schedule::pipedream ? 1 : plan.micro_batches;
  const std::int64_t examples =
      micro_batch_sizes(batch > 0 ? batch : 256, parts, smallest_micro_batch(model)).front();
  CutCosts costs = StageTimeModel(options, model).costs(examples);
  if (machine != nullptr && !do_cuts_matter(options, plan)) {
    if (std::vector<double> seconds = machine->measure(examples); !seconds.empty())
      costs = {std::move(seconds), examples, std::move(costs.link_rates)};
  }
  return choose_cuts(model, plan.stages, costs);
}

// Returns the run's stored pipeline.cuts; empty in a new run, or if they do not give `stages` stages.
std::string stored_cuts(const Options& options, std::int64_t stages) {
  const std::string cuts = stored_setting(options, "pipeline.cuts").value_or("");
  return std::ranges::count(cuts, ',') + 2 == stages ? cuts : "";
}

class PipelineLeader {
 public:
  PipelineLeader(RunSetup& setup, PipelineHost& host, StageRouter& router)
      : setup_(setup),
        options_(setup.options),
        host_(host),
        router_(router),
        group_(options_, host.outline(), router) {
    driving_.clock = router.is_virtual() ? "virtual" : "wall";
  }

  RunResult run(RunFolder folder) {
    if (options_.text("pipeline.cuts").empty()) choose_and_store_cuts(folder);
    return group_.plan().has_server ? run_with_parameter_server(std::move(folder))
                                    : run_without_server(std::move(folder));
  }

 private:
  // Stores the cuts in the run's configuration, since another measurement could choose others.
  void choose_and_store_cuts(const RunFolder& folder) {
    const ModelOutline& model = host_.outline();
    const bool resumes = options_.flag("run.resume");
    std::string cuts = stored_cuts(options_, group_.plan().stages);
    if (cuts.empty())
      cuts = cut_names(model, choose_stages(options_, model, router_.is_virtual() ? nullptr : &host_));
    log_info("the model is cut as by pipeline.cuts = " + cuts);
    setup_.options.fit("pipeline.cuts", cuts, "the slowest stage or link is fastest");
    if (!resumes) folder.write_config(options_);  // on resumption RunKeeper does, if the checkpoint fits
  }

  void start_stages(RunKeeper& keeper) {
    if (!group_.is_set_up()) {
      group_.set_up(cut_at(host_.outline(), "pipeline.cuts", options_.text("pipeline.cuts")));
      // Send the weights: stages on other machines lack model.initial, and their module may have others.
      const bool has_file = !options_.text("model.initial").empty() || !options_.text("model.file").empty();
      if (has_file && !group_.plan().has_server && !router_.has_local_nodes()) group_.scatter_weights(host_);
    }
    group_.start_clock(keeper.time_offset());
    keeper.work_begins();
  }

  void write_timeline(const RunFolder& folder) {
    const Timeline* const timeline = group_.timeline();
    if (timeline == nullptr) return;
    folder.check_still_held();
    write_atomically(folder.path() / "pipeline.json", to_json(*timeline) + "\n");
    host_.draw(*timeline, folder);
  }

  RunResult run_without_server(RunFolder folder) {
    StageResidentModel model(options_, host_.outline(), group_);
    std::string sha256;
    setup_.evaluate = [&](const Parameters&) {
      return host_.evaluate([&](const StageInput& input) { return group_.predict(input); });
    };
    setup_.save_model = [&](const Parameters&, const std::filesystem::path& path, SpentEpsilons) {
      sha256.clear();
      if (model.can_save())  // else write no model, but still the summary
        sha256 = host_.save([&](const StageGroup::WeightSink& sink) { group_.gather_weights(sink); }, path);
    };
    driving_.services.remote_sha256 = [&] { return sha256; };
    driving_.drive = [&](RunKeeper& keeper) {
      start_stages(keeper);
      std::string stopped_by = model.train(keeper, setup_.stop_requested);
      write_timeline(keeper.folder());
      return stopped_by;
    };
    return run_to_end(setup_, model, std::move(folder), std::move(driving_));
  }

  RunResult run_with_parameter_server(RunFolder folder) {
    RunSetup whole{without_update_compression(options_), setup_.initial, setup_.examples};
    if (group_.plan().shards > 1) {
      whole.coordinator = [&] {
        const std::vector<BlockRange> stages = choose_stages(options_, host_.outline(), nullptr);
        return std::make_unique<ShardedCoordinator>(
            whole.options, whole.initial, std::make_shared<ShardGroup>(group_, stages, *whole.initial));
      };
    }
    const auto coordinator = choose_coordinator(whole, {});
    whole.initial.reset();
    if (keeps_momentum(options_) || keeps_state(options_))
      driving_.services.save_clients = [&](CheckpointWriter& writer) { group_.save(writer); };
    driving_.restore_clients = [&](const CheckpointReader& reader) { group_.restore(reader); };
    driving_.drive = [&](RunKeeper& keeper) {
      start_stages(keeper);
      std::string stopped_by =
          PipelineServer(options_, group_, *coordinator, keeper).run(setup_.stop_requested);
      // Wait for the open work, so that no message is in flight when the processes end.
      while (!router_.is_virtual() && group_.is_any_pipeline_training()) group_.next_outcome();
      write_timeline(keeper.folder());
      return stopped_by;
    };
    return run_to_end(setup_, *coordinator, std::move(folder), std::move(driving_));
  }

  RunSetup& setup_;
  const Options& options_;
  PipelineHost& host_;
  StageRouter& router_;
  StageGroup group_;
  Driving driving_;
};

}  // namespace

RunResult lead_pipelines(RunSetup& setup, PipelineHost& host, RunFolder folder,
                         const StageRouter::Parts& parts) {
  StageRouter router(setup.options, host, parts);
  try {
    RunResult result = PipelineLeader(setup, host, router).run(std::move(folder));
    router.finish(result.summary.stopped_by, true);
    return result;
  } catch (const std::exception& error) {
    router.finish(error.what(), false);
    throw;
  }
}

RunResult simulate_pipelines(RunSetup& setup, PipelineHost& host) {
  StageTimeModel virtual_time(setup.options, host.outline());
  return lead_pipelines(setup, host, RunFolder::create(setup.options),
                        {PipelinePlan(setup.options).followers(), true, nullptr, &virtual_time});
}

void check_pipeline_ranks(const Options& options, int ranks) {
  const PipelinePlan plan(options);
  const std::int64_t needed = rank_of_node(plan, plan.nodes() - 1) + 1;
  if (ranks == needed) return;
  const std::string server = plan.shards > 1 ? "each shard" : "the server";
  throw ConfigError("pipeline.stages = " + std::to_string(plan.stages) + ": each stage of data.clients = " +
                    options.raw("data.clients") + " pipelines has a rank" +
                    (plan.has_server ? ", and so has " + server : "") + ", but the job has " +
                    std::to_string(ranks) + "; start it with mpirun -n " + std::to_string(needed));
}

std::optional<RunResult> train_pipelines(RunSetup& setup, PipelineHost& host, Transport& transport) {
  const PipelinePlan plan(setup.options);
  const auto network = make_rank_stage_network(transport, plan);
  StageRouter::Parts parts{plan.followers(), transport.self() == 0, network.get()};
  std::erase_if(parts.nodes, [&](Node node) { return rank_of_node(plan, node) != transport.self(); });
  if (parts.has_leader) return lead_pipelines(setup, host, RunFolder::create(setup.options), parts);
  // Followers ignore stop requests: mpirun signals every rank, and rank 0 ends the run for all.
  StageRouter(setup.options, host, parts).follow([] { return false; });
  return std::nullopt;
}

std::string pipeline_plan_text(const Options& options, const ModelOutline& model) {
  const PipelinePlan plan(options);
  const std::vector<BlockRange> stages = choose_stages(options, model, nullptr);
  const std::vector<double> shares = forward_cost_shares(model);
  std::string text = "# " + std::to_string(plan.pipelines) + " x " + std::to_string(plan.stages) +
                     " stages, cut behind " + cut_names(model, stages) + ", " +
                     std::to_string(ParameterLayout(model.tensors(model.whole())).size()) +
                     " floats a model\n";
  for (std::size_t stage = 0; stage < stages.size(); ++stage) {
    const auto [first, end] = stages[stage];
    double share = 0;
    for (std::size_t block = first; block < end; ++block) share += shares[block];
    text += "# stage " + std::to_string(stage) + ": " +
            std::to_string(ParameterLayout(model.tensors(stages[stage])).size()) + " floats, " +
            std::to_string(std::lround(100 * share)) + "% of the work, " +
            std::to_string(floats_in_shape(model.blocks[end - 1].output)) + " outputs per example\n";
  }
  return text;
}

}  // namespace gossamer
