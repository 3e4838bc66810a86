// The 7-layer CIFAR-10 network of Zhang, Choromanska, LeCun: "Deep learning with elastic averaging SGD",
// NeurIPS 2015: 28x28 crop, 5x5x64, pool 2, 5x5x128, pool 2, 3x3x64 (no padding), dense 256, dropout 0.5,
// dense. Training crops at random, evaluation in the centre.
#include "models/networks/networks.h"

namespace gossamer {

Network describe_easgd_cnn(const Options&, const ExampleShape& shape) {
  constexpr std::int64_t kCrop = 28;
  NetworkBuilder net(shape.features);
  net.block("conv1").reshape(image_shape("easgd_cnn", shape, kCrop)).crop(kCrop);
  net.convolution("conv1", 64, {.kernel = 5}).relu().max_pool(2, 2);
  net.block("conv2").convolution("conv2", 128, {.kernel = 5}).relu().max_pool(2, 2);
  net.block("conv3").convolution("conv3", 64, {.kernel = 3}).relu();
  net.block("fc1").flatten().dense("fc1", 256).relu().dropout(0.5);
  net.block("fc2").dense("fc2", shape.classes);
  return net.finish();
}

}  // namespace gossamer
