#include <gossamer/torch.h>

#include "task.h"  // Net: a torch::nn::Module; Stripes: a torch::data::Dataset

int main(int argc, char** argv) {
  gossamer::add_model<Net>("net");
  gossamer::add_dataset("stripes", 8, [](auto&, bool test) { return Stripes(test ? 1000 : 4000); });
  return gossamer::run_program(argc, argv);
}
