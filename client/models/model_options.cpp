#include "client/models/model_options.h"

#include <algorithm>

#include "client/models/losses.h"

namespace gossamer {

void add_model_options(OptionSchema& schema) {
  schema.add(text_option("model.file", "", "a TorchScript module to train in place of model.name"));
  schema.add(flag_option("model.fast_layers", true,
                         "convolutions and batch norms of model.file run on Gossamer's layers; false: on "
                         "libtorch's, which add in another order")
                 .local());
  schema.add(
      text_option("model.initial", "",
                  "a model.safetensors or model.pt of another run, or a state_dict of PyTorch, from which "
                  "model.name starts; "
                  "empty: random weights")
          .local());
  schema.add(text_option("model.loss", "cross_entropy", "loss of the model's output").one_of(loss_names()));
  schema.add(real_option("model.label_smoothing", 0,
                         "share of each label that is spread evenly over all classes in training, with "
                         "model.loss = cross_entropy")
                 .at_least(0)
                 .at_most(0.999999)
                 .newer());
  schema.add(text_option(
                 "model.personal", "",
                 "layers that never leave a client: beginnings of their tensors' names, or of parts behind a "
                 "dot, separated by commas, such as fc3 (FedPer) or bn (FedBN); empty: all are shared")
                 .newer());
  schema.add(text_option("model.send", "sites",
                         "the clients that get the final model as a file: sites have data of their own or "
                         "personal layers; a simulation writes only models that differ, and more than 100 "
                         "only with all")
                 .one_of({"sites", "all", "none"})
                 .local());
  schema.add(text_option("model.out", "",
                         "`gossamer client`: the .safetensors file for the final model; empty: "
                         "runs/<name>-client-<id>/model.safetensors, or client-<id>.safetensors in run.out")
                 .local());
}

void choose_default_model(Options& options, const ExampleShape& shape) {
  constexpr std::int64_t kSmallestImage = 16;  // lenet's
  if (!options.text("model.file").empty()) return;
  const auto& extents = shape.features;
  if (shape.kind == FeatureKind::tokens) {
    options.set_default("model.name", "char_lstm");
  } else if (extents.size() < 2 || std::min(extents.back(), extents[extents.size() - 2]) < kSmallestImage) {
    options.set_default("model.name", "mlp");
  }
}

}  // namespace gossamer
