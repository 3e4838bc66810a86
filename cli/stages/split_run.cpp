#include "cli/stages/split_run.h"

#include <ATen/Parallel.h>

#include <algorithm>
#include <iomanip>
#include <sstream>
#include <utility>

#include "cli/run/notices.h"
#include "cli/stages/early_exit.h"
#include "cli/stages/program_stages.h"
#include "client/evaluator.h"
#include "client/participant.h"
#include "client/trainers/federated_model.h"
#include "client/trainers/objective/class_weights.h"
#include "core/logging.h"
#include "core/settings/stored_values.h"
#include "core/system/launcher.h"
#include "core/text/text.h"
#include "engine/rules/configuration_checks.h"
#include "engine/simulate.h"
#include "models/files/described_model.h"
#include "models/stages/stage_models.h"
#include "pipeline/split/coordinator.h"
#include "pipeline/split/cut_choice.h"
#include "pipeline/split/simulated_devices.h"
#include "server/tree/tree_coordinator.h"
#include "simulation/trainer_pool.h"

namespace gossamer {
namespace {

SplitPlan split_plan_of(const Federation& federation) {
  const ExampleShape& shape = federation.data->shape();
  return {federation.options, outline_model(federation.options, shape), shape};
}

// Returns a stage with these blocks. Its weights come with each round's model, not from model.initial.
std::unique_ptr<ModelStage> make_split_stage(const Federation& federation, BlockRange blocks) {
  Options options = federation.options;
  options.set("model.initial", "");
  const ExampleShape& shape = federation.data->shape();
  std::unique_ptr<ModelStage> stage = make_stage(options, shape, blocks);
  if (!options.text("client.class_weights").empty())  // the weights are listed, so the examples do not matter
    stage->set_class_weights(ClassWeights(options, shape).of(0, *federation.data->test()));
  return stage;
}

// Adds the early exit as companion tensors of the model, so that it is averaged and checkpointed.
void add_early_exit_tensors(Federation& federation, const SplitPlan& plan) {
  Model& model = *federation.model;
  model.add_companions(early_exit_tensors(plan));
  const std::unique_ptr<ModelStage> exit = make_exit_stage(federation.options, plan);
  const ModelPartMap map(*exit->layout(), *model.layout());
  map.copy_to_whole(exit->values(), model.values());
  const std::string cut = outline_model(federation.options, plan.shape).blocks[plan.lower.end - 1].name;
  federation.save_model = [map, cut, layout = exit->layout(), save = std::move(federation.save_model)](
                              const Parameters& version, const std::filesystem::path& path,
                              SpentEpsilons spent) {
    save(version, path, spent);
    ExitFile file{
        cut, weights_sha256(*version.layout, version.values), 0, {layout, FloatBuffer(layout->size())}};
    map.copy_to_part(version.values, file.tensors.values);
    write_exit_file(exit_file_of(path), file);
  };
}

std::string cheapest_cut(const Options& options, const ModelOutline& model, const FederatedData& data) {
  constexpr ClientId kMostClients = 1000;
  refuse_if(
      options.flag("data.own"), options, "split.cut",
      "with data.own = true the server does not know the devices' numbers of examples; name the cut that "
      "gossamer simulate --dry-run chooses for similar data");
  std::vector<std::int64_t> examples;
  for (ClientId client = 0; client < std::min(data.clients(), kMostClients); ++client)
    examples.push_back(data.examples(client));
  const CutChoice choice = choose_split_cut(options, model, data.shape(), examples);
  if (find_launch().value_or(Launch{}).rank != 0) return choice.cut;
  const auto shown = [&](double cost) {
    std::ostringstream text;
    text << "about " << std::setprecision(4) << cost << (options.changed("split.objective") ? " J" : " s");
    return text.str() + " per round";
  };
  log_info("the model is cut as by split.cut = " + choice.cut + ": " + shown(choice.cost));
  // Do not advise this with split.frozen: without a cut the frozen layers would be trained.
  if (choice.cost_without_cut < choice.cost && !options.flag("split.frozen"))
    log_warning("split.cut = auto: training without a cut is cheaper, " + shown(choice.cost_without_cut) +
                "; leave [split] out if the devices can hold the model");
  return choice.cut;
}

// Replaces split.cut = auto by the chosen layer, which the run keeps if it resumes on other links.
void resolve_auto_cut(Options& options, const FederatedData& data) {
  const ModelOutline model = outline_model(options, data.shape());
  if (!is_cut_undecided(options, model)) {
    refuse_if(options.changed("split.objective"), options, "split.objective",
              "only used with split.cut = auto; leave it out");
    return;
  }
  const std::string earlier = stored_setting(options, "split.cut").value_or("");
  options.fit("split.cut", earlier.empty() ? cheapest_cut(options, model, data) : earlier,
              "the cut with the least " + options.text("split.objective"));
  options.fit("split.objective", "latency", "not used once the cut is chosen");
}

}  // namespace

void set_up_split(Federation& federation) {
  resolve_auto_cut(federation.options, *federation.data);
  const Options& options = federation.options;
  const SplitPlan plan = split_plan_of(federation);
  check_training_data(options, plan.shape);
  announce_privacy(options, *federation.data);
  federation.initial = std::make_shared<Parameters>(
      Parameters{plan.device_layout, FloatBuffer(plan.device_layout->size(), 0.0F)});
  const std::int64_t batch = options.integer("client.batch_size");
  if (batch == 1 && smallest_micro_batch(outline_model(options, plan.shape)) > 1)
    throw ConfigError(
        "client.batch_size = 1: the model has batch norm; expected 0 (all examples), or 2 or more");
  // Allow for one more example per frame, since a last batch of one example joins the batch before it.
  federation.least_payload_bytes = plan.most_payload_bytes(
      batch == 0 || batch >= SplitPlan::kMostExamples ? SplitPlan::kMostExamples : batch + 1);
}

std::shared_ptr<SplitEdge> become_edge(Federation& federation) {
  const SplitPlan plan = split_plan_of(federation);
  std::shared_ptr<const Parameters> of_device = federation.initial;
  federation.make_whole_model();
  federation.initial = std::move(of_device);
  if (plan.exit) add_early_exit_tensors(federation, plan);
  Model& model = *federation.model;
  auto edge = std::make_shared<SplitEdge>(federation.options, plan, model.layout(), [&federation, plan] {
    return make_split_stage(federation, plan.upper);
  });
  federation.listener = [edge](std::unique_ptr<Transport> transport) {
    return make_edge_transport(std::move(transport), edge);
  };
  federation.coordinator = [&federation, &model, edge] {
    auto whole = std::make_shared<Parameters>(
        Parameters{model.layout(), FloatBuffer(model.values().begin(), model.values().end())});
    return make_split_coordinator(federation.options, make_coordinator(federation.options, std::move(whole)),
                                  edge);
  };
  federation.evaluate_by([evaluator = std::make_shared<Evaluator>(model, federation.data->test())](
                             const Parameters& version) { return evaluator->evaluate(version.values); });
  return edge;
}

std::unique_ptr<SplitDevice> make_split_device(const Federation& federation) {
  SplitPlan plan = split_plan_of(federation);
  DeviceStages stages;
  stages.lower = make_split_stage(federation, plan.lower);
  if (plan.head) stages.head = make_split_stage(federation, *plan.head);
  if (plan.exit) stages.exit = make_exit_stage(federation.options, plan);
  const std::int64_t smallest = smallest_micro_batch(outline_model(federation.options, plan.shape));
  const auto make_source = [&federation, smallest](ClientId client) {
    if (at::get_num_threads() != 1) at::set_num_threads(1);  // libtorch's count is per thread
    auto source = make_batch_source(federation.options, *federation.data, client, smallest);
    if (source->examples() == 1 && smallest > 1)
      throw RunError("it has one example, and the model's batch norm needs 2 or more to train on");
    return source;
  };
  return std::make_unique<SplitDevice>(federation.options, std::move(plan), std::move(stages), make_source);
}

DeviceEnd run_devices(const Federation& federation, Transport& transport, SessionSettings settings,
                      const std::function<bool()>& stop_requested) {
  return serve_as_device(federation.options, *make_split_device(federation), transport, std::move(settings),
                         hosted_data(federation.options, *federation.data), stop_requested);
}

void simulate_split(Federation& federation) {
  const Options& options = federation.options;
  std::shared_ptr<SplitEdge> edge = become_edge(federation);
  std::vector<std::unique_ptr<SplitDevice>> devices(static_cast<std::size_t>(
      std::min<std::int64_t>(trainer_threads(options), options.integer("data.clients"))));
  for (auto& device : devices) device = make_split_device(federation);
  RunFolder folder = RunFolder::create(options);
  SimulatedDevices clients(options, std::move(edge), std::move(devices),
                           [&](ClientId client) { return federation.data->examples(client); });
  federation.report(simulate(federation, std::move(folder), clients));
}

std::string split_plan_text(const Federation& federation) {
  const ModelOutline model = outline_model(federation.options, federation.data->shape());
  const SplitPlan plan = split_plan_of(federation);
  std::size_t floats = 0;
  std::int64_t multiplications = 0;
  for (const TensorSpec& tensor : model.tensors(model.whole())) floats += tensor.size;
  for (const BlockOutline& block : model.blocks) multiplications += block.multiplications;
  const std::size_t top = plan.head ? plan.upper_floats : 0;
  std::ostringstream text;
  text << "# split learning: " << floats << " floats a model, " << plan.device_layout->size()
       << " on a device\n";
  if (multiplications > 0)
    text << "# multiplications of one example's forward pass: " << plan.device_multiplications
         << " on the device, " << plan.edge_multiplications << " at the edge, " << multiplications
         << " in the whole model\n";
  text << "# floats across the cut per example and epoch, before compression: " << plan.cut_floats + top
       << " up, " << (plan.is_frozen ? 0 : plan.cut_floats) + top << " down\n"
       << "# possible cuts: " << joined(model.possible_cuts()) << '\n';
  return text.str();
}

}  // namespace gossamer
