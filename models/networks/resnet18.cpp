// ResNet-18 of He, Zhang, Ren, Sun: "Deep residual learning for image recognition", CVPR 2016, with the first
// layer for small images (3x3, stride 1, no pooling). Tensors are named as in torchvision.
#include "models/networks/networks.h"

namespace gossamer {

Network describe_resnet18(const Options& options, const ExampleShape& shape) {
  constexpr std::int64_t kLayers = 4, kBlocksPerLayer = 2, kSmallestImage = 8;
  constexpr bool kBias = false;
  const char* const key = "model.resnet18.channels";  // a program that links the library may lack it
  const std::int64_t channels = options.schema().find(key) != nullptr ? options.integer(key) : 64;
  NetworkBuilder net(shape.features);
  net.block("conv1").reshape(image_shape("resnet18", shape, kSmallestImage));
  net.convolution("conv1", channels, {.kernel = 3, .padding = 1}, kBias).batch_norm("bn1").relu();
  for (std::int64_t layer = 0; layer < kLayers; ++layer) {
    const std::int64_t out = channels << layer;
    for (std::int64_t index = 0; index < kBlocksPerLayer; ++index) {
      const std::string name = "layer" + std::to_string(layer + 1) + "." + std::to_string(index);
      const std::int64_t stride = layer > 0 && index == 0 ? 2 : 1;
      net.block(name).convolution(name + ".conv1", out, {.kernel = 3, .stride = stride, .padding = 1}, kBias);
      net.batch_norm(name + ".bn1").relu();
      net.convolution(name + ".conv2", out, {.kernel = 3, .padding = 1}, kBias).batch_norm(name + ".bn2");
      net.shortcut();
      if (stride != 1) {
        net.convolution(name + ".downsample.0", out, {.kernel = 1, .stride = stride}, kBias);
        net.batch_norm(name + ".downsample.1");
      }
      net.add_shortcut().relu();
    }
  }
  net.block("fc").mean().dense("fc", shape.classes);
  return net.finish();
}

}  // namespace gossamer
