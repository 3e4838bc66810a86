#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <torch/library.h>
#include <torch/script.h>

#include <filesystem>
#include <fstream>
#include <thread>

#include "core/error.h"
#include "tests/models/support.h"

namespace gossamer {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

using testing::batch_of;
using testing::copy;
using testing::images;
using testing::model_options;
using testing::step;

// A folder that is gone after the test.
class ScriptModel : public ::testing::Test {
 protected:
  ScriptModel() {
    std::string name = (std::filesystem::temp_directory_path() / "gossamer-script-XXXXXX").string();
    folder_ = ::mkdtemp(name.data());
    at::manual_seed(4);
  }
  ~ScriptModel() override { std::filesystem::remove_all(folder_); }

  std::string path(const std::string& name) const { return (folder_ / name).string(); }

  static at::Tensor parameter(std::vector<std::int64_t> shape) {
    return (at::randn(shape) * 0.1).set_requires_grad(true);
  }

  // Two dense layers with a batch norm between them, as a Python user would script it.
  std::string save_network(const std::string& name) const {
    torch::jit::Module norm("Norm");
    norm.register_attribute("training", c10::BoolType::get(), true);
    norm.register_parameter("weight", at::ones({16}).set_requires_grad(true), false);
    norm.register_parameter("bias", at::zeros({16}).set_requires_grad(true), false);
    norm.register_buffer("running_mean", at::zeros({16}));
    norm.register_buffer("running_var", at::ones({16}));
    norm.register_buffer("num_batches_tracked", at::zeros({}, at::kLong));
    norm.define(R"(
      def forward(self, x):
        if self.training:
          self.num_batches_tracked.add_(1)
        return torch.batch_norm(x, self.weight, self.bias, self.running_mean, self.running_var, self.training,
                                0.1, 1e-05, False)
    )");
    torch::jit::Module module("Network");
    module.register_attribute("training", c10::BoolType::get(), true);
    module.register_parameter("w1", parameter({16, 784}), false);
    module.register_parameter("w2", parameter({10, 16}), false);
    module.register_module("norm", norm);
    module.define(R"(
      def forward(self, x):
        h = torch.relu(self.norm.forward(torch.matmul(torch.flatten(x, 1), self.w1.t())))
        return torch.matmul(h, self.w2.t())
    )");
    module.save(path(name));
    return path(name);
  }

  std::string save_module(torch::jit::Module& module, const std::string& forward) const {
    module.define("def forward(self, x):\n" + forward);
    module.save(path("module.pt"));
    return path("module.pt");
  }

  static torch::jit::Module linear() {
    torch::jit::Module module("Linear");
    module.register_attribute("training", c10::BoolType::get(), true);
    module.register_parameter("w", parameter({10, 784}), false);
    return module;
  }
  // A linear() whose forward() begins with these statements, separated by "; ".
  std::string save_linear(torch::jit::Module module, const std::string& statements) const {
    std::string body;
    for (const char letter : statements) body += letter == ';' ? "\n   " : std::string(1, letter);
    return save_module(module, "    " + body + "\n    return torch.matmul(torch.flatten(x, 1), self.w.t())\n");
  }

  static std::unique_ptr<Model> load(const std::string& file) {
    return make_model(model_options({{"model.file", file}}), images(1, 28));
  }
  static std::string refusal(const std::string& file) {
    try {
      load(file);
    } catch (const FileError& error) {
      return error.what();
    }
    return "";
  }

  std::filesystem::path folder_;
};

TEST_F(ScriptModel, TrainsThroughTheFlatValues) {
  const auto model = load(save_network("network.pt"));
  EXPECT_EQ(model->layout()->parameter_count(), 16U * 784 + 160 + 32);
  EXPECT_EQ(model->layout()->size() - model->layout()->parameter_count(), 32U);
  const auto batch = batch_of(images(1, 28), 8);
  const std::vector<float> before = copy(*model);
  const float first = step(*model, batch, 0.1F);
  float last = first;
  for (int i = 0; i < 30; ++i) last = step(*model, batch, 0.1F);
  EXPECT_LT(last, 0.5 * first);
  // The running statistics moved too, in the flat values.
  const std::size_t end = model->layout()->parameter_count();
  EXPECT_FALSE(std::equal(before.begin() + static_cast<std::ptrdiff_t>(end), before.end(),
                          model->values().begin() + static_cast<std::ptrdiff_t>(end)));
}

TEST_F(ScriptModel, TrainsTheSameOnAUsedReplicaAndOnAnotherThread) {
  const std::string file = save_network("network.pt");
  const auto batch = batch_of(images(1, 28), 8);
  const auto train = [&](Model& model) {
    for (int i = 0; i < 5; ++i) step(model, batch, 0.1F);
    return copy(model);
  };
  const auto used = load(file);
  const std::vector<float> start = copy(*used);
  train(*used);
  std::copy(start.begin(), start.end(), used->values().begin());
  const std::vector<float> again = train(*used);
  std::vector<float> fresh;
  std::jthread([&] { fresh = train(*load(file)); }).join();
  EXPECT_EQ(again, fresh);
}

TEST_F(ScriptModel, SavesAModuleThatLoadsWithItsValues) {
  const auto model = load(save_network("network.pt"));
  step(*model, batch_of(images(1, 28), 4), 0.1F);
  model->save(path("trained.pt"));
  EXPECT_EQ(copy(*load(path("trained.pt"))), copy(*model));

  const auto other = load(path("network.pt"));
  EXPECT_NE(copy(*other), copy(*model));
  other->load(path("trained.pt"));
  EXPECT_EQ(copy(*other), copy(*model));
}

TEST_F(ScriptModel, TiedParametersStayOne) {
  torch::jit::Module module("Tied");
  const at::Tensor weight = parameter({784, 784});
  module.register_parameter("encoder", weight, false);
  module.register_parameter("decoder", weight, false);
  module.register_parameter("head", parameter({10, 784}), false);
  const auto model = load(save_module(module, R"(
        h = torch.matmul(torch.flatten(x, 1), self.encoder)
        return torch.matmul(torch.matmul(h, self.decoder.t()), self.head.t())
  )"));
  EXPECT_EQ(model->layout()->parameter_count(), 784U * 784 + 7'840);
  step(*model, batch_of(images(1, 28), 4), 0.01F);
  model->save(path("trained.pt"));
  const torch::jit::Module saved = torch::jit::load(path("trained.pt"));
  EXPECT_TRUE(at::equal(saved.attr("encoder").toTensor(), saved.attr("decoder").toTensor()));
}

TEST_F(ScriptModel, DropoutDrawsFromTheTasksStream) {
  torch::jit::Module module("Dropout");
  module.register_attribute("training", c10::BoolType::get(), true);
  module.register_parameter("w", parameter({10, 784}), false);
  const std::string file = save_module(module, R"(
        return torch.matmul(torch.dropout(torch.flatten(x, 1), 0.5, self.training), self.w.t())
  )");
  const auto one = load(file), other = load(file);
  EXPECT_EQ(one->warning(), "");
  const at::Tensor x = at::ones({2, 1, 28, 28});
  const auto forward = [&](Model& model, std::uint64_t seed) {
    model.set_randomness(Rng(seed, Purpose::augmentation));
    return model.forward(x).detach().clone();
  };
  const at::Tensor first = forward(*one, 1);
  EXPECT_FALSE(at::equal(first, forward(*other, 2)));
  EXPECT_TRUE(at::equal(first, forward(*other, 1)));
  one->set_training(false);
  EXPECT_TRUE(at::equal(forward(*one, 1), forward(*one, 2)));
}

TEST_F(ScriptModel, ADropoutThatWasTracedInTrainingFollowsTheMode) {
  const auto model = load(save_linear(linear(), "x = torch.dropout(x, 0.5, True)"));
  EXPECT_EQ(model->warning(), "");
  const at::Tensor x = at::ones({2, 1, 28, 28});
  EXPECT_FALSE(at::equal(model->forward(x), model->forward(x)));
  model->set_training(false);
  EXPECT_TRUE(at::allclose(model->forward(x), at::matmul(x.flatten(1), model->parameters()[0].t())));
}

TEST_F(ScriptModel, ADropoutThatWasTracedInEvaluationIsWarnedOf) {
  EXPECT_THAT(load(save_linear(linear(), "x = torch.dropout(x, 0.5, False)"))->warning(),
              HasSubstr("traced in evaluation"));
  EXPECT_EQ(load(save_linear(linear(), "x = torch.dropout(x, 0.0, False)"))->warning(), "");
}

TEST_F(ScriptModel, DrawsInEvaluationAreSeededAndWarnedOf) {
  const auto model = load(save_linear(linear(), "x = x * torch.empty_like(x).cauchy_()"));
  EXPECT_THAT(model->warning(), HasSubstr("random numbers in evaluation"));
  model->set_training(false);
  const at::Tensor x = at::ones({2, 1, 28, 28});
  EXPECT_TRUE(at::equal(model->forward(x), model->forward(x)));
}

TEST_F(ScriptModel, CountersLastForOneTask) {
  torch::jit::Module module = linear();
  module.register_buffer("calls", at::zeros({}, at::kLong));
  module.register_attribute("steps", c10::IntType::get(), 0);
  const auto model =
      load(save_linear(module, "self.steps += 1; self.calls.add_(2); x = x * (self.calls + self.steps)"));
  EXPECT_THAT(model->warning(), HasSubstr("changes calls in forward()"));
  const at::Tensor x = at::ones({2, 1, 28, 28}), first = model->forward(x);
  EXPECT_TRUE(at::allclose(first, 3 * at::matmul(x.flatten(1), model->parameters()[0].t()), 1e-4, 1e-4));
  model->set_training(false);
  EXPECT_TRUE(at::equal(model->forward(x), first));
  model->set_training(true);
  EXPECT_TRUE(at::equal(model->forward(x), 2 * first));
  model->set_randomness(Rng(1, Purpose::test));
  EXPECT_TRUE(at::equal(model->forward(x), first));
}

TEST_F(ScriptModel, AFrozenParameterThatChangesIsWarnedOf) {
  torch::jit::Module module = linear();
  module.register_parameter("teacher", at::ones({1}), false);
  const auto model = load(save_linear(module, "x = x * self.teacher.mul_(0.5)"));
  EXPECT_THAT(model->warning(), HasSubstr("changes teacher in forward()"));
  EXPECT_EQ(model->values().back(), 1);  // the trials have run on a copy
}

TEST_F(ScriptModel, PartsKeepTheModesThatTheyWereSavedIn) {
  const auto saved_with = [&](bool whole, bool norm) {
    torch::jit::Module module = torch::jit::load(save_network("network.pt"));
    module.setattr("training", whole);
    module.attr("norm").toModule().setattr("training", norm);
    module.save(path("modes.pt"));
    return load(path("modes.pt"));
  };
  for (const bool whole : {true, false}) {
    const auto model = saved_with(whole, false);
    EXPECT_EQ(model->warning().find("'norm' in evaluation mode") != std::string::npos, whole);
    step(*model, batch_of(images(1, 28), 4), 0.1F);
    EXPECT_EQ(model->values().back() == 1, whole);  // a running variance
    model->save(path("trained.pt"));
    const torch::jit::Module trained = torch::jit::load(path("trained.pt"));
    EXPECT_EQ(trained.attr("training").toBool(), whole);
    EXPECT_FALSE(trained.attr("norm").toModule().attr("training").toBool());
  }
}

TEST_F(ScriptModel, ATransposedWeightIsSavedAndLoadedAsOne) {
  torch::jit::Module module = linear();
  module.register_parameter("back", module.attr("w").toTensor().t().detach().set_requires_grad(true), false);
  const std::string file = save_linear(module, "x = x * torch.matmul(torch.flatten(x, 1), self.back).mean()");
  const auto model = load(file), other = load(file);
  EXPECT_EQ(model->layout()->size(), 7'840U);
  step(*model, batch_of(images(1, 28), 4), 0.1F);
  model->save(path("trained.pt"));
  other->load(path("trained.pt"));
  EXPECT_EQ(copy(*other), copy(*model));
}

TEST_F(ScriptModel, WeightsThatOverlapInPartAreRefused) {
  torch::jit::Module module = linear();
  const at::Tensor both = at::rand({6});
  module.register_parameter("left", both.narrow(0, 0, 4).detach().set_requires_grad(true), false);
  module.register_parameter("right", both.narrow(0, 2, 4).detach().set_requires_grad(true), false);
  EXPECT_THAT(refusal(save_linear(module, "x = x * torch.dot(self.left, self.right)")),
              HasSubstr("left and right share memory"));
}

TEST_F(ScriptModel, FastLayersThatComputeSomethingElseAreNotUsed) {
  torch::jit::Module module = linear();
  module.register_parameter("mix", parameter({2, 2, 1, 1}), false);
  // The stride tells the layout, which libtorch's convolution passes on.
  const std::string file = save_linear(
      module,
      "y = torch.conv2d(torch.cat([x, x], 1).permute(0, 2, 3, 1).contiguous().permute(0, 3, 1, 2), self.mix); "
      "x = y[:, :1] * y.stride(1)");
  const auto model = load(file);
  EXPECT_THAT(model->warning(), AllOf(HasSubstr("runs on libtorch's layers"), HasSubstr("differs by")));
  const at::Tensor x = at::ones({2, 1, 28, 28});
  EXPECT_TRUE(at::allclose(model->forward(x), torch::jit::load(file).forward({x}).toTensor()));
}

TEST_F(ScriptModel, DamagedWeightsAreRefused) {
  const std::string file = save_network("network.pt");
  const auto model = load(file);
  std::fstream(file).seekp(20'000) << "damage";
  EXPECT_THAT(refusal(file), AllOf(HasSubstr("network.pt"), HasSubstr("checksum")));
  EXPECT_THROW(model->load(file), FileError);
}

TEST_F(ScriptModel, FrozenParametersAreNotTrained) {
  torch::jit::Module module("Frozen");
  module.register_parameter("fixed", parameter({20, 784}).detach(), false);
  module.register_parameter("head", parameter({10, 20}), false);
  const auto model = load(save_module(module, R"(
        return torch.matmul(torch.matmul(torch.flatten(x, 1), self.fixed.t()), self.head.t())
  )"));
  EXPECT_EQ(model->layout()->parameter_count(), 200U);
  EXPECT_EQ(model->layout()->size(), 200U + 15'680);
  EXPECT_EQ(model->layout()->frozen().size(), 15'680U);
  EXPECT_EQ(model->layout()->frozen()[0], model->values()[200]);
}

TEST_F(ScriptModel, MissingAndCorruptFilesAreRefusedInOneLine) {
  EXPECT_THAT(refusal(path("absent.pt")), AllOf(HasSubstr("absent.pt"), HasSubstr("No such file")));
  std::ofstream(path("rubbish.pt")) << "not a module";
  EXPECT_THAT(refusal(path("rubbish.pt")), AllOf(HasSubstr("rubbish.pt"), HasSubstr("TorchScript"),
                                                 HasSubstr("not a ZIP archive"), Not(HasSubstr("\n"))));
  const std::string whole = save_network("network.pt");
  std::filesystem::copy_file(whole, path("cut.pt"));
  std::filesystem::resize_file(path("cut.pt"), std::filesystem::file_size(whole) / 2);
  EXPECT_THAT(refusal(path("cut.pt")), AllOf(HasSubstr("cut.pt"), Not(HasSubstr("\n"))));
  EXPECT_THAT(refusal(folder_.string()), HasSubstr("not a regular file"));
}

TEST_F(ScriptModel, ModulesThatCannotTrainAreRefused) {
  {
    torch::jit::Module module("Doubles");
    module.register_parameter("w", parameter({10, 784}).detach().to(at::kDouble).set_requires_grad(true),
                              false);
    EXPECT_THAT(
        refusal(save_module(module, "        return torch.matmul(torch.flatten(x, 1), self.w.t())\n")),
        AllOf(HasSubstr("tensor w is Double"), HasSubstr("32-bit")));
  }
  {
    torch::jit::Module module("Empty");
    EXPECT_THAT(refusal(save_module(module, "        return torch.flatten(x, 1)\n")),
                HasSubstr("no parameters"));
  }
  {
    torch::jit::Module module("Narrow");
    module.register_parameter("w", parameter({3, 784}), false);
    EXPECT_THAT(
        refusal(save_module(module, "        return torch.matmul(torch.flatten(x, 1), self.w.t())\n")),
        AllOf(HasSubstr("[2, 3]"), HasSubstr("10 classes")));
  }
  {
    torch::jit::Module module("OtherInput");
    module.register_parameter("w", parameter({10, 100}), false);
    EXPECT_THAT(
        refusal(save_module(module, "        return torch.matmul(torch.flatten(x, 1), self.w.t())\n")),
        AllOf(HasSubstr("[2, 1, 28, 28]"),
              HasSubstr("mat1 and mat2 shapes cannot be multiplied (2x784 and 100x10)"),
              Not(HasSubstr("\n"))));
  }
}

// torch.jit.trace() makes a constant of the batch size that it saw.
TEST_F(ScriptModel, ModulesForOneBatchSizeAreRefused) {
  for (const std::string traced : {"2", "10"}) {
    torch::jit::Module module("Traced");
    module.register_parameter("w", parameter({10, 784}), false);
    const std::string reason = refusal(
        save_module(module, "        return torch.matmul(x.view(" + traced + ", 784), self.w.t())\n"));
    EXPECT_THAT(reason, AllOf(HasSubstr("forward() fails on a batch of"),
                              HasSubstr("shape '[" + traced + ", 784]' is invalid for input of size"),
                              Not(HasSubstr("\n"))));
  }
}

// A file of a PyTorch that has more operators than this one.
TEST_F(ScriptModel, SaysWhichOperatorIsMissing) {
  {
    torch::Library newer(torch::Library::FRAGMENT, "aten", c10::nullopt, __FILE__, __LINE__);
    newer.def("newer_relu(Tensor x) -> Tensor", [](const at::Tensor& x) { return x.relu(); });
    torch::jit::Module module("Newer");
    module.register_parameter("w", parameter({10, 784}), false);
    save_module(module, "        return torch.newer_relu(torch.matmul(torch.flatten(x, 1), self.w.t()))\n");
  }
  EXPECT_THAT(refusal(path("module.pt")), AllOf(HasSubstr("needs the operator aten::newer_relu"),
                                                ::testing::ContainsRegex("libtorch [0-9]+\\."), Not(HasSubstr("\n"))));
}

TEST_F(ScriptModel, AnUnknownOperatorMattersOnlyIfItRuns) {
  const auto saved_with = [&](const std::string& schema, const std::string& statement) {
    torch::Library newer(torch::Library::FRAGMENT, "aten", c10::nullopt, __FILE__, __LINE__);
    newer.def(schema.c_str(), [](const at::Tensor& x, std::int64_t) { return x; });
    return save_linear(linear(), statement);
  };
  const std::string in_branch = "if x.dim() == 9:;   x = torch.newer_a(x, 1)";
  EXPECT_EQ(refusal(saved_with("newer_a(Tensor x, int n) -> Tensor", in_branch)), "");
  load(path("module.pt"))->save(path("again.pt"));
  EXPECT_THAT(torch::jit::load(path("again.pt")).dump_to_str(true, false, false),
              ::testing::ContainsRegex("aten::newer_a\\(%[^,)]+, %"));
  const std::string in_training = "if self.training:;   torch.newer_b_(x, 1)";
  EXPECT_THAT(refusal(saved_with("newer_b_(Tensor(a!) x, int n) -> Tensor(a!)", in_training)),
              HasSubstr("needs the operator aten::newer_b_,"));
  EXPECT_THAT(refusal(saved_with("newer_c(Tensor x, *, int n) -> Tensor", "x = torch.newer_c(x, n=1)")),
              HasSubstr("needs the operator aten::newer_c,"));
  EXPECT_THAT(refusal(saved_with("relu.newer(Tensor x, int n) -> Tensor", "x = torch.relu(x, 1)")),
              HasSubstr("needs the operator aten::relu in a newer form"));
}

TEST_F(ScriptModel, SaysHowManyExamplesBatchNormNeeds) {
  const auto model = load(save_network("network.pt"));
  const std::vector<float> before = copy(*model);
  at::manual_seed(5);
  const float expected = at::rand({1}).item<float>();
  at::manual_seed(5);
  EXPECT_EQ(model->smallest_batch(), 2);
  EXPECT_EQ(at::rand({1}).item<float>(), expected);
  EXPECT_EQ(copy(*model), before);

  torch::jit::Module plain("Plain");
  plain.register_parameter("w", parameter({10, 784}), false);
  EXPECT_EQ(load(save_module(plain,
                             "        return torch.matmul(torch.flatten(torch.dropout(x, 0.5, True), 1), "
                             "self.w.t())\n"))
                ->smallest_batch(),
            1);
}

}  // namespace
}  // namespace gossamer
