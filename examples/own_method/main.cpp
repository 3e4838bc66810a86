#include "fedexp.h"
#include "moon.h"

// For images of 28 by 28 pixels in ten classes.
struct Net : torch::nn::Module {
  torch::Tensor features(const torch::Tensor& x) { return second(first(x.flatten(1)).relu()); }
  torch::Tensor forward(const torch::Tensor& x) { return head(features(x)); }

  torch::nn::Linear first = register_module("first", torch::nn::Linear(784, 64));
  torch::nn::Linear second = register_module("second", torch::nn::Linear(64, 32));
  torch::nn::Linear head = register_module("head", torch::nn::Linear(32, 10));
};

int main(int argc, char** argv) {
  gossamer::add_model<Net>("net");
  add_fedexp();
  add_moon<Net>();
  return gossamer::run_program(argc, argv);
}
