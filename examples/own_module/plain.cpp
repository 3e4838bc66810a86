// Trains the CNN in one process, without Gossamer: plain [EPOCHS]
#include <iostream>
#include <string>

#include "task.h"

int main(int argc, char** argv) {
  const int epochs = argc > 1 ? std::stoi(argv[1]) : 4;
  torch::manual_seed(1);
  Net net;
  torch::optim::SGD sgd(net.parameters(), torch::optim::SGDOptions(0.05).momentum(0.9));
  const auto loader =
      torch::data::make_data_loader(Stripes(4000).map(torch::data::transforms::Stack<>()), 32);
  for (int epoch = 0; epoch < epochs; ++epoch) {
    for (const auto& batch : *loader) {
      sgd.zero_grad();
      torch::cross_entropy_loss(net.forward(batch.data), batch.target).backward();
      sgd.step();
    }
  }
  net.eval();
  const Stripes test(1000);
  const torch::Tensor is_right = net.forward(test.images).argmax(1).eq(test.labels);
  std::cout << "test accuracy " << 100 * is_right.to(torch::kFloat).mean().item<float>() << "%\n";
}
