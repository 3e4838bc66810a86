#include <utility>

#include "client/descriptions.h"
#include "client/models/losses.h"
#include "client/models/methods.h"
#include "core/described_registry.h"
#include "core/error.h"

namespace gossamer {

const Registry<Model, const ExampleShape&>& models() {
  static const auto table =
      with_factories<Model, const ExampleShape&>(model_descriptions(), {
                                                                           {"logistic", make_logistic},
                                                                           {"mlp", make_mlp},
                                                                           {"cnn", make_cnn},
                                                                           {"lenet", make_lenet},
                                                                           {"dp_cnn", make_dp_cnn},
                                                                           {"easgd_cnn", make_easgd_cnn},
                                                                           {"char_lstm", make_char_lstm},
                                                                           {"resnet18", make_resnet18},
                                                                       });
  return table;
}

std::unique_ptr<Model> make_model(const Options& options, const ExampleShape& shape) {
  const std::string& file = options.text("model.file");
  const bool one_logit = has_one_logit(options);
  if (one_logit && (shape.classes != 2 || shape.kind == FeatureKind::tokens))
    throw ConfigError("model.loss = binary_cross_entropy: is for two classes, and the data has " +
                      (shape.kind == FeatureKind::tokens ? "text" : std::to_string(shape.classes)) +
                      "; use cross_entropy, or data.merge_classes");
  if (!file.empty()) return make_script_model(options, shape);
  if (has_own_loss(options))
    throw ConfigError("model.loss = module: is the method loss() of model.file, which is not set");
  if (shape.may_ignore_labels() && !shape.is_multi_label)
    throw ConfigError(
        "data.target = classes: no built-in model gives a class per pixel or token; give model.file");
  ExampleShape outputs = shape;
  if (one_logit) outputs.classes = 1;
  if (shape.has_label_array()) outputs.classes = std::exchange(outputs.labels, 1);
  return models().make(options, outputs);
}

}  // namespace gossamer
