// LeNet with 6 and 16 channels, as NIID-Bench trains it (Li, Diao, Chen, He: "Federated learning on non-IID
// data silos", ICDE 2022), after LeCun, Bottou, Bengio, Haffner: "Gradient-based learning applied to document
// recognition", 1998: 5x5x6, pool 2, 5x5x16, pool 2 (no padding), dense 120, 84, classes.
#include "models/networks/networks.h"

namespace gossamer {

Network describe_lenet(const Options&, const ExampleShape& shape) {
  NetworkBuilder net(shape.features);
  net.block("conv1").reshape(image_shape("lenet", shape, 16));
  net.convolution("conv1", 6, {.kernel = 5}).relu().max_pool(2, 2);
  net.block("conv2").convolution("conv2", 16, {.kernel = 5}).relu().max_pool(2, 2);
  net.block("fc1").flatten().dense("fc1", 120).relu();
  net.block("fc2").dense("fc2", 84).relu();
  net.block("fc3").dense("fc3", shape.classes);
  return net.finish();
}

}  // namespace gossamer
