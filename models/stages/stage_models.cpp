#include "models/stages/stage_models.h"

#include <torch/torch.h>

#include <algorithm>
#include <ctime>
#include <limits>
#include <utility>

#include "core/logging.h"
#include "core/run_folder.h"
#include "models/files/described_model.h"
#include "models/files/model_file.h"
#include "models/networks/network_model.h"
#include "models/stages/block_source.h"

namespace gossamer {
namespace {

class NetworkSource final : public BlockSource {
 public:
  NetworkSource(const Options& options, const ExampleShape& shape)
      : options_(options),
        network_(describe_network(options, shape)),
        outline_(outline_of(network_, "model.name = " + options.text("model.name"))) {}

  const ModelOutline& outline() const override { return outline_; }
  std::unique_ptr<Model> make(BlockRange blocks) const override {
    return std::make_unique<NetworkModel>(options_, network_, blocks);
  }

  void save(const std::string& path, const ParameterLayout& layout, std::span<const float> values,
            const ModelDescription&) const override {
    NamedTensors state;
    for (const Block& block : network_.blocks) {
      for (const NetworkTensor& tensor : block.tensors) {
        const auto spec = std::ranges::find(layout.tensors(), tensor.name, &TensorSpec::name);
        state.emplace_back(tensor.name, tensor.role == NetworkTensor::Role::counter
                                            ? at::zeros({}, at::kLong)
                                            : view_of_tensor(*spec, values));
      }
    }
    save_state_dict(path, state);
  }

 private:
  const Options& options_;
  Network network_;
  ModelOutline outline_;
};

std::unique_ptr<Model> make_initialized_part(const BlockSource& source, const Options& options,
                                             BlockRange blocks) {
  std::unique_ptr<Model> model = source.make(blocks);
  if (const std::string warning = model->warning(); !warning.empty()) log_warning(warning);
  if (const std::string& file = options.text("model.initial"); !file.empty())
    load_part_weights(*model, source.outline(), file);
  return model;
}

double thread_cpu_seconds() {
  std::timespec now{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + 1e-9 * static_cast<double>(now.tv_nsec);
}

// Returns the shortest time of a few passes, since the first one pays for caches and page faults.
double seconds_of_pass(ModelStage& stage, const StageInput& input, FloatBuffer& output) {
  constexpr int kFewestPasses = 2, kMostPasses = 7;
  constexpr double kEnoughSeconds = 0.05;
  const double began = thread_cpu_seconds();
  double shortest = std::numeric_limits<double>::infinity(), now = began;
  for (int pass = 0; pass < kFewestPasses || (pass < kMostPasses && now < began + kEnoughSeconds); ++pass) {
    const double before = now;
    const std::span<const float> result = stage.forward({}, input);
    output.assign(result.begin(), result.end());
    stage.backward(0, output);
    now = thread_cpu_seconds();
    shortest = std::min(shortest, now - before);
  }
  return shortest;
}

}  // namespace

at::Tensor view_of_tensor(const TensorSpec& tensor, std::span<const float> values) {
  return at::from_blob(const_cast<float*>(values.data()) + tensor.offset, tensor.shape, at::kFloat);
}

std::unique_ptr<BlockSource> make_block_source(const Options& options, const ExampleShape& shape) {
  if (!options.text("model.file").empty()) return make_script_source(options, shape);
  return std::make_unique<NetworkSource>(options, shape);
}

ModelOutline outline_model(const Options& options, const ExampleShape& shape) {
  return make_block_source(options, shape)->outline();
}

std::unique_ptr<ModelStage> make_stage(const Options& options, const ExampleShape& shape, BlockRange blocks) {
  const std::unique_ptr<BlockSource> source = make_block_source(options, shape);
  return make_stage(make_initialized_part(*source, options, blocks),
                    shape_of_stage(source->outline(), blocks));
}

std::vector<double> measure_blocks(const Options& options, const ExampleShape& shape, std::int64_t examples) {
  const std::unique_ptr<BlockSource> source = make_block_source(options, shape);
  const ModelOutline& model = source->outline();
  examples = std::max<std::int64_t>(examples, 2);  // batch norm needs two examples
  // Zeros are valid as tokens too, and take no less time than other values.
  const auto inputs = static_cast<std::size_t>(examples * shape.feature_count());
  std::vector<std::int64_t> tokens(shape.kind == FeatureKind::tokens ? inputs : 0);
  FloatBuffer floats(inputs - tokens.size(), 0.0F), output;
  std::vector<double> seconds(model.blocks.size());
  for (BlockRange range{0, 1}; range.end <= model.blocks.size(); ++range.end) {
    // Blocks without a cut between them are measured together.
    if (range.end < model.blocks.size() && !model.blocks[range.end - 1].no_cut_behind.empty()) continue;
    const std::unique_ptr<ModelStage> stage = make_stage(source->make(range), shape_of_stage(model, range));
    seconds[range.end - 1] = seconds_of_pass(*stage, {examples, floats, tokens}, output);
    floats.swap(output);
    tokens.clear();
    range.first = range.end;
  }
  return seconds;
}

std::string save_gathered_model(const Options& options, const ExampleShape& shape, GatheredWeights& weights,
                                const std::filesystem::path& path, ModelDescription description) {
  const std::span<const float> values = weights.values();
  describe_weights(weights.layout(), values, description);
  make_block_source(options, shape)->save(path.string(), weights.layout(), values, description);
  write_described_weights(RunFolder::described(path), weights.layout(), values, description);
  return description.weights_sha256;
}

}  // namespace gossamer
