#include "models/torchscript/script_rewrite.h"

#include <gtest/gtest.h>
#include <torch/script.h>

#include <cmath>
#include <cstdlib>

#include "models/torchscript/script_comparison.h"
#include "models/torchscript/script_graph.h"
#include "models/torchscript/script_operators.h"
#include "tests/core/temporary_folder.h"
#include "tests/models/support.h"
#include "tests/support/folders.h"

namespace gossamer {
namespace {

// Logits in training, all gradients, the model with its moved statistics, and logits in evaluation.
std::vector<at::Tensor> results_of_script(const std::string& file, const std::string& fast) {
  const ExampleShape shape{FeatureKind::pixels, {3, 12, 14}, 1, 10};
  const auto model =
      make_model(testing::model_options({{"model.file", file}, {"model.fast_layers", fast}}), shape);
  EXPECT_EQ(model->warning().find("libtorch's layers") != std::string::npos,
            fast == "true" && file.find("own_layout") != std::string::npos)
      << model->warning();
  const testing::Batch batch = testing::batch_of(shape, 9);
  const at::Tensor logits = model->forward(batch.features);
  model->loss(logits, batch.labels).backward();
  std::vector<at::Tensor> gradients;
  for (const at::Tensor& parameter : model->parameters()) gradients.push_back(parameter.grad().flatten());
  model->set_training(false);
  const c10::InferenceMode inference;
  return {logits.detach(), at::cat(gradients), at::tensor(testing::copy(*model)),
          model->forward(batch.features)};
}

std::int64_t count_operators(const std::string& file, std::string_view name) {
  const torch::jit::Module module = torch::jit::load(file);
  const auto graph = with_fast_layers(*module.get_method("forward").graph());
  std::int64_t count = 0;
  for (const torch::jit::Node* node : graph->nodes()) count += node->kind().toQualString() == name ? 1 : 0;
  return count;
}

TEST(FastLayers, ComputeTheSameAsLibtorchs) {
  if (std::system(GOSSAMER_TEST_PYTHON " -c 'import torch'") != 0)
    GTEST_SKIP() << "no python3-torch on this machine";
  const TemporaryFolder folder;
  const std::string script = source_folder() / "tests/models/script_networks.py";
  ASSERT_EQ(std::system((GOSSAMER_TEST_PYTHON " '" + script + "' '" + folder.path().string() + "'").c_str()),
            0);
  for (const auto& file : std::filesystem::directory_iterator(folder.path())) {
    SCOPED_TRACE(file.path().filename());
    const auto fast = results_of_script(file.path(), "true"), plain = results_of_script(file.path(), "false");
    for (std::size_t i = 0; i < fast.size(); ++i)
      EXPECT_LE((fast[i] - plain[i]).norm().item<float>(), 1e-5F * plain[i].norm().item<float>()) << i;
    // Another order of additions shows that the layers were used.
    EXPECT_EQ(at::equal(fast[1], plain[1]), file.path().stem() == "own_layout");
  }
  for (const std::string form : {".scripted", ".traced"}) {
    EXPECT_EQ(count_operators(folder / ("pooled" + form), kScriptPooledConvolution), 2) << form;
    EXPECT_EQ(count_operators(folder / ("residual" + form), kScriptNormRelu), 3) << form;
    EXPECT_EQ(count_operators(folder / ("residual" + form), kScriptContiguous), 1) << form;
    EXPECT_EQ(count_operators(folder / ("signal" + form), kScriptSequenceConvolution), 3) << form;
    EXPECT_EQ(count_operators(folder / ("signal" + form), kScriptGroupNormRelu), 1) << form;
    EXPECT_EQ(count_operators(folder / ("signal" + form), kScriptContiguous), 1) << form;
  }
  for (const std::string name : {"views.scripted", "small_maps.scripted"}) {
    const ScriptEffects effects = effects_of(torch::jit::load(folder / name));
    EXPECT_TRUE(effects.may_draw && !effects.needs_generator) << name;
  }
}

// A small gradient beside a large one; `error` is the small one's relative error.
ScriptTrial trial_with(const std::function<double()>& error) {
  return [error](const at::Tensor& x) {
    return TrialResults{{{"large", x * 10}, {"small", x * (1 + error())}}, {{"output", x}}};
  };
}

std::string difference_with(const std::function<double()>& error) {
  return find_difference(trial_with([] { return 0.0; }), trial_with(error), [] { return at::rand({50}); })
      .value_or("");
}

TEST(FastLayers, TheirTrialFindsAWrongGradient) {
  EXPECT_TRUE(difference_with([] { return 0.005; }).starts_with("small"));
  EXPECT_NE(difference_with([] { return std::nan(""); }), "");
}

TEST(FastLayers, TheirTrialAllowsRounding) {
  EXPECT_EQ(difference_with([] { return 1e-5; }), "");
  int batches = 0;
  EXPECT_EQ(difference_with([&] { return batches++ == 0 ? 0.1 : 0.0; }), "");  // as if a ReLU had flipped
}

}  // namespace
}  // namespace gossamer
