#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <torch/torch.h>

#include <cstdlib>

#include "core/error.h"
#include "core/run_folder.h"
#include "core/text/text.h"
#include "models/files/described_model.h"
#include "models/files/model_file.h"
#include "models/networks/network_model.h"
#include "models/stages/stage_models.h"
#include "models/torchscript/module_checksum.h"
#include "tests/core/temporary_folder.h"
#include "tests/models/support.h"
#include "tests/support/folders.h"

namespace gossamer {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::ThrowsMessage;

template <class T>
std::span<const T> span_of(const at::Tensor& tensor) {
  return {tensor.data_ptr<T>(), static_cast<std::size_t>(tensor.numel())};
}

at::Tensor tensor_of(std::span<const float> values) {
  return at::tensor(at::ArrayRef<float>(values.data(), values.size()));
}

void expect_tensor_close(const at::Tensor& found, const at::Tensor& expected, const std::string& what) {
  EXPECT_LE((found.flatten() - expected.flatten()).norm().item<float>(),
            1e-5F * expected.norm().item<float>() + 1e-7F)
      << what;
}

// A model with all of its possible cuts.
class CutModel {
 public:
  CutModel(const Options& options, const ExampleShape& shape)
      : outline(outline_model(options, shape)),
        ranges(cut_at(outline, "cuts", joined(outline.possible_cuts(), ","))) {
    for (const BlockRange range : ranges) stages.push_back(make_stage(options, shape, range));
  }

  std::span<const float> forward(const at::Tensor& features, const std::optional<MicroBatch>& batch) {
    StageInput input{features.size(0)};
    if (features.is_floating_point()) {
      input.floats = span_of<float>(features);
    } else {
      input.tokens = span_of<std::int64_t>(features);
    }
    for (const auto& stage : stages)
      input = {input.examples, batch ? stage->forward(*batch, input) : stage->evaluate(input)};
    return input.floats;
  }

  void backward(std::uint64_t id) {
    std::span<const float> gradient;
    for (auto stage = stages.rbegin(); stage != stages.rend(); ++stage)
      gradient = (*stage)->backward(id, gradient);
  }

  // In the whole model's layout. Each tensor has to be in exactly one stage.
  at::Tensor gathered(const ParameterLayout& whole, bool gradients) {
    std::vector<float> all(gradients ? whole.parameter_count() : whole.size());
    std::size_t found = 0;
    for (const auto& stage : stages) {
      const std::span<const float> own = gradients ? stage->gradient() : stage->values();
      found += own.size();
      for (const TensorSpec& tensor : stage->layout()->tensors()) {
        if (gradients && tensor.role != TensorRole::parameter) continue;
        std::ranges::copy(
            own.subspan(tensor.offset, tensor.size),
            all.data() + std::ranges::find(whole.tensors(), tensor.name, &TensorSpec::name)->offset);
      }
    }
    EXPECT_EQ(found, all.size());
    return tensor_of(all);
  }

  ModelOutline outline;
  std::vector<BlockRange> ranges;
  std::vector<std::unique_ptr<ModelStage>> stages;
};

at::Tensor gradient_of(Model& model) {
  std::vector<at::Tensor> gradients;
  for (const at::Tensor& parameter : model.parameters()) gradients.push_back(parameter.grad().flatten());
  return at::cat(gradients);
}

// The first values, a batch of 6 examples in these parts with the same dropout, and an evaluation.
void expect_equal_passes(Model& whole, CutModel& cut, const ExampleShape& shape,
                         const std::vector<std::int64_t>& parts) {
  const ParameterLayout& layout = *whole.layout();
  EXPECT_EQ(ParameterLayout(cut.outline.tensors(cut.outline.whole())).size(), layout.size());
  ASSERT_TRUE(at::equal(cut.gathered(layout, false), tensor_of(whole.values())));
  const testing::Batch batch = testing::batch_of(shape, 6);
  const Rng rng(5, Purpose::dropout);
  whole.set_randomness(rng);
  for (const auto& stage : cut.stages) stage->set_randomness(rng);
  // Twice, since the second batch draws behind the first.
  for (int step = 0; step < 2; ++step) {
    const at::Tensor loss = whole.loss(whole.forward(batch.features), batch.labels);
    loss.backward();
    float sum = 0;
    std::int64_t first = 0;
    for (std::uint64_t id = 0; id < parts.size(); first += parts[id++]) {
      cut.forward(batch.features.narrow(0, first, parts[id]), MicroBatch{id, id == 0 ? 6 : 0});
      const at::Tensor labels = batch.labels.narrow(0, first * shape.labels, parts[id] * shape.labels);
      const float share = static_cast<float>(parts[id]) / 6;
      sum += share * cut.stages.back()->loss(id, span_of<std::int64_t>(labels), share);
    }
    for (std::uint64_t id = 0; id < parts.size(); ++id) cut.backward(id);
    EXPECT_NEAR(sum, loss.item<float>(), 1e-5);
  }
  expect_tensor_close(cut.gathered(layout, true), gradient_of(whole), "gradient");
  expect_tensor_close(cut.gathered(layout, false), tensor_of(whole.values()), "values");
  whole.set_training(false);
  const at::NoGradGuard no_grad;
  expect_tensor_close(tensor_of(cut.forward(batch.features, std::nullopt)), whole.forward(batch.features),
                      "logits");
}

// The stages' values go into the two files, and from each of them into a whole model and into new stages.
void expect_files_to_return(Options options, const ExampleShape& shape, CutModel& cut,
                            const TemporaryFolder& folder) {
  const std::filesystem::path file = folder / "model.pt";
  GatheredWeights joined(cut.outline, file);
  for (std::size_t i = cut.stages.size(); i-- > 0;) {
    const std::span<float> values = cut.stages[i]->values();
    for (float& value : values.first(cut.stages[i]->layout()->parameter_count())) value += 0.5F;
    joined.write(cut.ranges[i], values.size() / 3, values.subspan(values.size() / 3));
    joined.write(cut.ranges[i], 0, values.first(values.size() / 3));
  }
  ModelDescription description;
  description.is_torchscript = !options.text("model.file").empty();
  description.data.shape = shape;
  const std::string checksum = save_gathered_model(options, shape, joined, file, description);
  for (const std::filesystem::path& path : {file, RunFolder::described(file)}) {
    const auto whole = make_model(options, shape);
    load_weights(*whole, path);
    EXPECT_EQ(sha256(whole->values()), checksum);
    EXPECT_TRUE(at::equal(cut.gathered(*whole->layout(), false), tensor_of(whole->values())));
    options.set("model.initial", path.string());
    EXPECT_TRUE(
        at::equal(CutModel(options, shape).gathered(*whole->layout(), false), tensor_of(whole->values())));
  }
  std::string bytes = read_file(RunFolder::described(file));
  bytes.back() ^= 1;
  replace_file(RunFolder::described(file), bytes);
  EXPECT_THAT([&] { make_stage(options, shape, cut.ranges.front()); },
              ThrowsMessage<FileError>(HasSubstr("the weights are damaged")));
}

class EveryModelCut : public ::testing::TestWithParam<std::string> {};
INSTANTIATE_TEST_SUITE_P(Stages, EveryModelCut, ::testing::ValuesIn(models().names()),
                         [](const auto& test) { return test.param; });

TEST_P(EveryModelCut, EqualsTheWholeModel) {
  const Options options = testing::model_options({{"model.name", GetParam()}});
  const ExampleShape shape = testing::shape_for(GetParam());
  CutModel cut(options, shape);
  expect_equal_passes(
      *make_model(options, shape), cut, shape,
      GetParam() == "resnet18" ? std::vector<std::int64_t>{6} : std::vector<std::int64_t>{1, 3, 2});
}

TEST_P(EveryModelCut, ComputesItsDescriptionWithoutFusing) {
  const auto model = testing::make(GetParam());
  auto& network = dynamic_cast<NetworkModel&>(*model);
  const at::Tensor features = testing::batch_of(testing::shape_for(GetParam()), 2).features;
  model->set_training(false);
  const at::NoGradGuard no_grad;
  const at::Tensor fused = model->forward(features);
  std::size_t seen = 0, operations = network.network().reads_tokens ? 0 : 1;
  network.set_hooks({.output = [&](const std::string& name, const at::Tensor& output) {
    EXPECT_EQ(output.sizes().slice(1).vec(), network.network().shape_of(name)) << name;
    ++seen;
    return output;
  }});
  expect_tensor_close(model->forward(features), fused, "logits");
  for (const Block& block : network.network().blocks) operations += block.operations.size();
  EXPECT_EQ(seen, operations);
}

// Cuts may be chosen from measured times.
TEST(Stages, KeepTheirBitsWithACutInFrontOfTheMean) {
  const Options options = testing::model_options({{"model.name", "resnet18"}});
  const ExampleShape shape = testing::images(3, 32);
  const std::size_t end = outline_model(options, shape).blocks.size();
  const auto both = make_stage(options, shape, {end - 2, end});
  const auto lower = make_stage(options, shape, {end - 2, end - 1});
  const auto upper = make_stage(options, shape, {end - 1, end});
  const at::Tensor features = testing::batch_of({FeatureKind::reals, both->shape().input, 1, 10}, 2).features;
  const StageInput input{2, span_of<float>(features)};
  EXPECT_EQ(sha256(upper->evaluate({2, lower->evaluate(input)})), sha256(both->evaluate(input)));
}

TEST(Stages, WriteAndReadTheWholeModelsFiles) {
  const Options options = testing::model_options({{"model.name", "lenet"}});
  CutModel cut(options, testing::images(1, 28));
  expect_files_to_return(options, testing::images(1, 28), cut, TemporaryFolder());
}

TEST(Stages, GoBackwardWithTheStashedWeights) {
  const Options options = testing::model_options({{"model.name", "mlp"}});
  const ExampleShape shape = testing::images(1, 8);
  const testing::Batch batch = testing::batch_of(shape, 4);
  const auto whole = make_model(options, shape);
  whole->loss(whole->forward(batch.features), batch.labels).backward();
  CutModel cut(options, shape);
  cut.forward(batch.features, MicroBatch{.id = 7, .stash_version = 0});
  cut.stages.back()->loss(7, span_of<std::int64_t>(batch.labels), 1);
  for (const auto& stage : cut.stages) std::ranges::fill(stage->values(), 3.0F);
  cut.backward(7);
  expect_tensor_close(cut.gathered(*whole->layout(), true), gradient_of(*whole), "gradient");
  EXPECT_TRUE(cut.gathered(*whole->layout(), false).eq(3).all().item<bool>());
  EXPECT_THROW(cut.backward(7), std::invalid_argument);
}

void expect_odd_archives_to_be_read_or_refused(const TemporaryFolder& folder, const ExampleShape& shape) {
  const auto first_values = [&](const std::string& name) {
    const auto stage = make_stage(testing::model_options({{"model.file", folder / name}}), shape, {0, 2});
    return sha256(stage->values());
  };
  EXPECT_EQ(first_values("deflated"), first_values("tied.scripted"));
  for (const char* name : {"short", "empty", "long"})
    EXPECT_THAT([&] { first_values(name); }, ThrowsMessage<FileError>(HasSubstr("is damaged"))) << name;
  const std::string whole = read_file(folder / "tied.scripted");
  for (const std::size_t size : {std::size_t{0}, whole.size() / 2, whole.size() - 30}) {
    replace_file(folder / "truncated", whole.substr(0, size));
    EXPECT_THROW(first_values("truncated"), FileError) << size;
  }
}

TEST(Stages, AreCutFromTorchScriptSequences) {
  const TemporaryFolder folder;
  const std::string script = source_folder() / "tests/models/script_sequences.py";
  if (std::system((GOSSAMER_TEST_PYTHON " '" + script + "' '" + folder.path().string() + "'").c_str()) != 0) {
    ASSERT_NE(std::system(GOSSAMER_TEST_PYTHON " -c 'import torch'"), 0);
    GTEST_SKIP() << "no python3-torch on this machine";
  }
  const ExampleShape shape{FeatureKind::pixels, {3, 12, 14}, 1, 10};
  for (const std::string form : {".scripted", ".traced"}) {
    const auto options_of = [&](const std::string& name) {
      return testing::model_options({{"model.file", folder / (name + form)}});
    };
    for (const std::string name : {"nested", "written", "tied"}) {
      SCOPED_TRACE(name + form);
      CutModel cut(options_of(name), shape);
      expect_equal_passes(*make_model(options_of(name), shape), cut, shape, {6});
      expect_files_to_return(options_of(name), shape, cut, folder);
      EXPECT_NE(module_checksum(folder / (name + form), false), "");
    }
    const ModelOutline nested = outline_model(options_of("nested"), shape);
    EXPECT_THAT(nested.possible_cuts(), ElementsAre("0", "1", "2.0", "2.1", "3", "4", "5", "6"));
    EXPECT_THAT([&] { cut_at(nested, "cuts", "2.0.conv"); },
                ThrowsMessage<ConfigError>(HasSubstr("2.0.conv is inside the block 2.0")));
    EXPECT_THAT(outline_model(options_of("written"), shape).possible_cuts(),
                ElementsAre("first", "relu", "lstm", "outer"));
    const ModelOutline tied = outline_model(options_of("tied"), shape);
    EXPECT_THAT(tied.possible_cuts(), ElementsAre("0", "1", "4", "6"));
    // A trace knows a tied tensor by one name only.
    EXPECT_THAT([&] { cut_at(tied, "cuts", "3"); },
                ThrowsMessage<ConfigError>(HasSubstr("no cut is possible behind 3, since 2.weight ")));
    EXPECT_THAT([&] { cut_at(tied, "cuts", "5"); },
                ThrowsMessage<ConfigError>(HasSubstr("on the first axis")));
    EXPECT_EQ(measure_blocks(options_of("tied"), shape, 4).size(), tied.blocks.size());
    EXPECT_THAT([&] { outline_model(options_of("parallel"), shape); },
                ThrowsMessage<ConfigError>(HasSubstr("is not a sequence of modules")));
  }
  expect_odd_archives_to_be_read_or_refused(folder, shape);
}

}  // namespace
}  // namespace gossamer
