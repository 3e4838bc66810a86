// What our benchmarks compare with: training as a user of libtorch would write it, on float tensors that lie
// ready, with nothing of ours linked. MODEL is logistic, mlp, lenet or cnn, and in the first use also
// char_lstm, resnet18 or the path of a TorchScript file for images of 3x32x32. Two uses; both wait for lines
// `go SECONDS` on standard input, answer each with a line, and end at any other line.
//   MODEL BATCH_SIZE (`gossamer bench train`): trains so long, on one thread; prints samples/s by wall and by
//     processor time.
//   MODEL BATCH_SIZE CLIENTS TEST_EXAMPLES THREADS [EXAMPLES=600] (experiments/bench): one round of federated
//     averaging, client after client with so many examples each, and an evaluation; prints the seconds it took.
#include <torch/script.h>
#include <torch/torch.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <functional>
#include <iostream>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace {

struct Network : torch::nn::Module {
  explicit Network(const std::string& model) {
    using torch::nn::Conv2dOptions;
    if (model == "cnn") {
      conv1 = register_module("conv1", torch::nn::Conv2d(Conv2dOptions(1, 32, 5).padding(2)));
      conv2 = register_module("conv2", torch::nn::Conv2d(Conv2dOptions(32, 64, 5).padding(2)));
      fc1 = register_module("fc1", torch::nn::Linear(3136, 512));
      fc2 = register_module("fc2", torch::nn::Linear(512, 10));
    } else if (model == "lenet") {
      conv1 = register_module("conv1", torch::nn::Conv2d(1, 6, 5));
      conv2 = register_module("conv2", torch::nn::Conv2d(6, 16, 5));
      fc1 = register_module("fc1", torch::nn::Linear(256, 120));
      fc2 = register_module("fc2", torch::nn::Linear(120, 84));
      fc3 = register_module("fc3", torch::nn::Linear(84, 10));
    } else if (model == "mlp") {
      fc1 = register_module("fc1", torch::nn::Linear(784, 200));
      fc2 = register_module("fc2", torch::nn::Linear(200, 200));
      fc3 = register_module("fc3", torch::nn::Linear(200, 10));
    } else {
      fc1 = register_module("fc1", torch::nn::Linear(784, 10));
    }
  }

  torch::Tensor forward(torch::Tensor x) {
    if (conv1) {
      x = torch::max_pool2d(torch::relu(conv1(x)), 2);
      x = torch::max_pool2d(torch::relu(conv2(x)), 2);
    }
    x = fc1(x.flatten(1));
    if (fc2) x = fc2(torch::relu(x));
    if (fc3) x = fc3(torch::relu(x));
    return x;
  }

  torch::nn::Conv2d conv1{nullptr}, conv2{nullptr};
  torch::nn::Linear fc1{nullptr}, fc2{nullptr}, fc3{nullptr};
};

struct ResidualBlock : torch::nn::Module {
  ResidualBlock(std::int64_t in, std::int64_t out, std::int64_t stride) {
    const auto convolution = [](std::int64_t from, std::int64_t to, std::int64_t kernel, std::int64_t step) {
      return torch::nn::Conv2d(
          torch::nn::Conv2dOptions(from, to, kernel).stride(step).padding(kernel / 2).bias(false));
    };
    main = register_module("main",
                           torch::nn::Sequential(convolution(in, out, 3, stride), torch::nn::BatchNorm2d(out),
                                                 torch::nn::ReLU(torch::nn::ReLUOptions(true)),
                                                 convolution(out, out, 3, 1), torch::nn::BatchNorm2d(out)));
    if (in != out)
      shortcut = register_module(
          "shortcut", torch::nn::Sequential(convolution(in, out, 1, stride), torch::nn::BatchNorm2d(out)));
  }
  torch::Tensor forward(const torch::Tensor& x) {
    return main->forward(x).add_(shortcut ? shortcut->forward(x) : x).relu_();
  }
  torch::nn::Sequential main{nullptr}, shortcut{nullptr};
};

torch::nn::Sequential resnet18() {
  torch::nn::Sequential net(torch::nn::Conv2d(torch::nn::Conv2dOptions(3, 64, 3).padding(1).bias(false)),
                            torch::nn::BatchNorm2d(64), torch::nn::ReLU(torch::nn::ReLUOptions(true)));
  std::int64_t in = 64;
  for (const std::int64_t out : {64, 128, 256, 512}) {
    net->push_back(ResidualBlock(in, out, in == out ? 1 : 2));
    net->push_back(ResidualBlock(out, out, 1));
    in = out;
  }
  net->push_back(torch::nn::AdaptiveAvgPool2d(1));
  net->push_back(torch::nn::Flatten());
  net->push_back(torch::nn::Linear(in, 10));
  return net;
}

struct CharLstm : torch::nn::Module {
  torch::nn::Embedding embedding = register_module("embedding", torch::nn::Embedding(90, 8));
  torch::nn::LSTM lstm = register_module(
      "lstm", torch::nn::LSTM(torch::nn::LSTMOptions(8, 256).num_layers(2).batch_first(true)));
  torch::nn::Linear fc = register_module("fc", torch::nn::Linear(256, 90));
  torch::Tensor forward(const torch::Tensor& tokens) {
    return fc(std::get<0>(lstm(embedding(tokens)))).flatten(0, 1);
  }
};

// One model with examples that fit it.
struct Subject {
  std::function<torch::Tensor(const torch::Tensor&)> forward;
  std::vector<torch::Tensor> parameters;
  torch::Tensor features, labels;  // as many labels for each example
};

Subject subject_of(const std::string& model) {
  const auto of = [](auto module, torch::Tensor features, torch::Tensor labels) {
    return Subject{[module](const torch::Tensor& x) { return module->forward(x); }, module->parameters(),
                   std::move(features), std::move(labels)};
  };
  if (model == "char_lstm")
    return of(std::make_shared<CharLstm>(), torch::randint(90, {600, 80}), torch::randint(90, {600 * 80}));
  const torch::Tensor pictures = torch::rand({600, 3, 32, 32}), classes = torch::randint(10, {600});
  if (model == "resnet18") return of(resnet18().ptr(), pictures, classes);
  if (model.find('.') != std::string::npos) {
    const auto script = std::make_shared<torch::jit::Module>(torch::jit::load(model));
    std::vector<torch::Tensor> parameters;
    for (const torch::Tensor& parameter : script->parameters()) parameters.push_back(parameter);
    return {[script](const torch::Tensor& x) { return script->forward({x}).toTensor(); }, parameters,
            pictures, classes};
  }
  return of(std::make_shared<Network>(model), torch::rand({6000, 1, 28, 28}), torch::randint(10, {6000}));
}

using Clock = std::chrono::steady_clock;

double since(Clock::time_point start) { return std::chrono::duration<double>(Clock::now() - start).count(); }

// The same model on every client in turn, their weights' mean, and its accuracy.
class FederatedLoop {
 public:
  FederatedLoop(const std::string& model, std::int64_t batch_size, std::int64_t clients,
                std::int64_t examples, std::int64_t test_examples)
      : batch_size_(batch_size),
        clients_(clients),
        examples_(examples),
        global_(model),
        local_(model),
        features_(torch::rand({clients * examples_, 1, 28, 28})),
        labels_(torch::randint(10, {clients * examples_})),
        test_features_(torch::rand({test_examples, 1, 28, 28})),
        test_labels_(torch::randint(10, {test_examples})) {}

  double round() {
    std::vector<torch::Tensor> mean;
    for (const torch::Tensor& weight : global_.parameters()) mean.push_back(torch::zeros_like(weight));
    for (std::int64_t client = 0; client < clients_; ++client) {
      train(client);
      const torch::NoGradGuard no_grad;
      const std::vector<torch::Tensor> trained = local_.parameters();
      for (std::size_t i = 0; i < mean.size(); ++i) mean[i] += trained[i] / static_cast<double>(clients_);
    }
    {
      const torch::NoGradGuard no_grad;
      std::vector<torch::Tensor> weights = global_.parameters();
      for (std::size_t i = 0; i < mean.size(); ++i) weights[i].copy_(mean[i]);
    }
    return accuracy();
  }

 private:
  static constexpr std::int64_t kTestBatch = 100;

  void train(std::int64_t client) {
    {
      const torch::NoGradGuard no_grad;
      std::vector<torch::Tensor> to = local_.parameters();
      const std::vector<torch::Tensor> from = global_.parameters();
      for (std::size_t i = 0; i < to.size(); ++i) to[i].copy_(from[i]);
    }
    torch::optim::SGD optimizer(local_.parameters(), 0.01);
    const torch::Tensor order = torch::randperm(examples_) + client * examples_;
    for (const torch::Tensor& batch : order.split(batch_size_)) {
      optimizer.zero_grad();
      const torch::Tensor x = features_.index_select(0, batch);
      const torch::Tensor y = labels_.index_select(0, batch);
      torch::nn::functional::cross_entropy(local_.forward(x), y).backward();
      optimizer.step();
    }
  }

  double accuracy() {
    const torch::NoGradGuard no_grad;
    std::int64_t correct = 0;
    double loss = 0;
    for (std::int64_t begin = 0; begin < test_labels_.size(0); begin += kTestBatch) {
      const std::int64_t count = std::min(kTestBatch, test_labels_.size(0) - begin);
      const torch::Tensor y = test_labels_.narrow(0, begin, count);
      const torch::Tensor logits = global_.forward(test_features_.narrow(0, begin, count));
      loss += torch::nn::functional::cross_entropy(logits, y).item<double>() * static_cast<double>(count);
      correct += logits.argmax(1).eq(y).sum().item<std::int64_t>();
    }
    return loss >= 0 ? static_cast<double>(correct) / static_cast<double>(test_labels_.size(0)) : 0;
  }

  std::int64_t batch_size_, clients_, examples_;
  Network global_, local_;
  torch::Tensor features_, labels_, test_features_, test_labels_;
};

int run_rounds(char** argv, std::int64_t examples) {
  at::set_num_threads(std::stoi(argv[5]));
  FederatedLoop loop(argv[1], std::stoll(argv[2]), std::stoll(argv[3]), examples, std::stoll(argv[4]));
  std::string word;
  double ignored = 0;
  while (std::cin >> word >> ignored && word == "go") {
    const Clock::time_point start = Clock::now();
    const double accuracy = loop.round();
    if (accuracy < 0) return 1;
    std::cout << since(start) << std::endl;
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc == 6 || argc == 7) return run_rounds(argv, argc == 7 ? std::stoll(argv[6]) : 600);
  if (argc != 3) return 2;
  at::set_num_threads(1);
  const std::int64_t batch_size = std::stoll(argv[2]);
  const Subject subject = subject_of(argv[1]);
  const std::int64_t examples = subject.features.size(0), labels_each = subject.labels.size(0) / examples;
  torch::optim::SGD optimizer(subject.parameters, 0.01);

  std::int64_t position = 0;
  std::string word;
  double seconds = 0;
  while (std::cin >> word >> seconds && word == "go") {
    const Clock::time_point start = Clock::now();
    const std::clock_t processor_start = std::clock();
    std::int64_t samples = 0;
    double elapsed = 0;
    while (elapsed < seconds) {
      if (position + batch_size > examples) position = 0;
      const torch::Tensor x = subject.features.narrow(0, position, batch_size);
      const torch::Tensor y = subject.labels.narrow(0, position * labels_each, batch_size * labels_each);
      optimizer.zero_grad();
      torch::nn::functional::cross_entropy(subject.forward(x), y).backward();
      optimizer.step();
      position += batch_size;
      samples += batch_size;
      elapsed = since(start);
    }
    const double processor = static_cast<double>(std::clock() - processor_start) / CLOCKS_PER_SEC;
    const auto count = static_cast<double>(samples);
    std::cout << count / elapsed << ' ' << count / processor << std::endl;
  }
  return 0;
}
