// The small CNN that private training is compared on: 8x8x16 of stride 2 (padded by 3), pool 2, 4x4x32 of
// stride 2, pool 2 (both pools of stride 1), dense 32, dense. With ReLU in TensorFlow Privacy's tutorial;
// with tanh in Papernot, Thakurta, Song, Chien, Erlingsson: "Tempered sigmoid activations for deep learning
// with differential privacy", AAAI 2021.
#include "models/networks/networks.h"

namespace gossamer {

Network describe_dp_cnn(const Options& options, const ExampleShape& shape) {
  const bool has_tanh = options.text("model.dp_cnn.activation") == "tanh";
  const auto activated = [&](NetworkBuilder& net) -> NetworkBuilder& {
    return has_tanh ? net.tanh() : net.relu();
  };
  NetworkBuilder net(shape.features);
  net.block("conv1").reshape(image_shape("dp_cnn", shape, 14));
  activated(net.convolution("conv1", 16, {.kernel = 8, .stride = 2, .padding = 3})).max_pool(2, 1);
  activated(net.block("conv2").convolution("conv2", 32, {.kernel = 4, .stride = 2})).max_pool(2, 1);
  activated(net.block("fc1").flatten().dense("fc1", 32));
  net.block("fc2").dense("fc2", shape.classes);
  return net.finish();
}

}  // namespace gossamer
