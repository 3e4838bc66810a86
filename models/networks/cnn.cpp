// The MNIST CNN of McMahan et al.: "Communication-efficient learning of deep networks from decentralized
// data", AISTATS 2017: 5x5x32, pool 2, 5x5x64, pool 2 (convolutions padded to keep the size), dense 512,
// dense.
#include "models/networks/networks.h"

namespace gossamer {

Network describe_cnn(const Options&, const ExampleShape& shape) {
  const std::vector<std::int64_t> image = image_shape("cnn", shape, 4);
  require_one_label("cnn", shape);
  const NetworkBuilder::Window same{.kernel = 5, .padding = 2};
  NetworkBuilder net(shape.features);
  net.block("conv1").reshape(image).convolution("conv1", 32, same).relu().max_pool(2, 2);
  net.block("conv2").convolution("conv2", 64, same).relu().max_pool(2, 2);
  net.block("fc1").flatten().dense("fc1", 512).relu();
  net.block("fc2").dense("fc2", shape.classes);
  return net.finish();
}

}  // namespace gossamer
