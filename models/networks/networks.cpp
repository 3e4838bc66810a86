#include "models/networks/networks.h"

#include <map>
#include <utility>

#include "core/error.h"

namespace gossamer {
namespace {

const auto& named_networks() {
  static const std::map<std::string, Network (*)(const Options&, const ExampleShape&)> table{
      {"logistic", describe_logistic},   {"mlp", describe_mlp},           {"cnn", describe_cnn},
      {"lenet", describe_lenet},         {"dp_cnn", describe_dp_cnn},     {"easgd_cnn", describe_easgd_cnn},
      {"char_lstm", describe_char_lstm}, {"resnet18", describe_resnet18},
  };
  return table;
}

}  // namespace

bool is_network(const std::string& name) { return named_networks().contains(name); }

Network describe_named(const std::string& name, const Options& options, const ExampleShape& outputs) {
  if (!is_network(name))
    throw ConfigError("model.name = " + name + ": its layers are not known; this needs a built-in model");
  return named_networks().at(name)(options, outputs);
}

Network describe_network(const Options& options, const ExampleShape& shape) {
  return describe_named(options.text("model.name"), options, built_in_outputs(options, shape));
}

void check_one_logit(const Options& options, const ExampleShape& shape) {
  if (options.text("model.loss") != "binary_cross_entropy") return;
  if (shape.classes != 2 || shape.kind == FeatureKind::tokens)
    throw ConfigError("model.loss = binary_cross_entropy: is for two classes, and the data has " +
                      (shape.kind == FeatureKind::tokens ? "text" : std::to_string(shape.classes)) +
                      "; use cross_entropy, or data.merge_classes");
}

ExampleShape built_in_outputs(const Options& options, const ExampleShape& shape) {
  check_one_logit(options, shape);
  const std::string& loss = options.text("model.loss");
  if (loss == "module")
    throw ConfigError("model.loss = module: is the method loss() of model.file, which is not set");
  if (shape.may_ignore_labels() && !shape.is_multi_label)
    throw ConfigError(
        "data.target = classes: no built-in model gives a class per pixel or token; give model.file");
  ExampleShape outputs = shape;
  if (loss == "binary_cross_entropy") outputs.classes = 1;
  if (shape.has_label_array()) outputs.classes = std::exchange(outputs.labels, 1);
  return outputs;
}

std::vector<std::int64_t> image_shape(const std::string& model, const ExampleShape& shape,
                                      std::int64_t smallest) {
  const ImageExtents image = image_extents(model, shape, smallest);
  return {image.channels, image.height, image.width};
}

ImageExtents image_extents(const std::string& model, const ExampleShape& shape, std::int64_t smallest) {
  const std::vector<std::int64_t>& extents = shape.features;
  ImageExtents image{0, 0, 0};
  if (shape.kind != FeatureKind::tokens && extents.size() == 2) image = {1, extents[0], extents[1]};
  if (shape.kind != FeatureKind::tokens && extents.size() == 3) image = {extents[0], extents[1], extents[2]};
  if (image.height < smallest || image.width < smallest) {
    throw ConfigError("model.name = " + model + " reads images of at least " + std::to_string(smallest) +
                      "x" + std::to_string(smallest) + " pixels, which the examples of data.dataset are not");
  }
  return image;
}

void require_one_label(const std::string& model, const ExampleShape& shape) {
  if (shape.kind == FeatureKind::tokens || shape.labels != 1) {
    throw ConfigError("model.name = " + model +
                      " reads numbers with one label per example; text takes char_lstm");
  }
}

}  // namespace gossamer
