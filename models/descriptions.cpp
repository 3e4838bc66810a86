#include "models/descriptions.h"
#include "models/model_options.h"

#include "core/settings/added_methods.h"

namespace gossamer {
namespace {

const char* const kFedAvgModels =
    "McMahan, Moore, Ramage, Hampson, Aguera y Arcas: Communication-efficient learning of deep networks from "
    "decentralized data, 2017";
const char* const kLeNet =
    "LeCun, Bottou, Bengio, Haffner: Gradient-based learning applied to document recognition, 1998";
const char* const kTemperedSigmoids =
    "Papernot, Thakurta, Song, Chien, Erlingsson: Tempered sigmoid activations for deep learning with "
    "differential privacy, 2021";
const char* const kEasgd = "Zhang, Choromanska, LeCun: Deep learning with elastic averaging SGD, 2015";
const char* const kResNet = "He, Zhang, Ren, Sun: Deep residual learning for image recognition, 2016";

MethodGroup built_in_models() {
  return {"models",
          "model.name",
          "lenet",
          "the built-in model",
          {
              {"logistic", "logistic regression: one dense layer", "", {}},
              {"mlp",
               "hidden layers, as published two of 200 (199,210 parameters on 28x28)",
               kFedAvgModels,
               {text_option("model.mlp.hidden", "200,200", "units of each hidden layer").shared()}},
              {"cnn", "two 5x5 convolutions, dense 512 (1,663,370 parameters on 28x28)", kFedAvgModels, {}},
              {"lenet", "two 5x5 convolutions (6 and 16 channels), dense 120 and 84", kLeNet, {}},
              {"dp_cnn",
               "two convolutions of stride 2 (16 and 32 channels), dense 32 (26,010 parameters on 28x28)",
               kTemperedSigmoids,
               {text_option("model.dp_cnn.activation", "relu", "after each layer but the last")
                    .one_of({"relu", "tanh"})}},
              {"easgd_cnn", "the 7-layer CIFAR-10 network of the EASGD paper", kEasgd, {}},
              {"char_lstm", "embedding of 8, two LSTM layers of 256; text", kFedAvgModels, {}},
              {"resnet18",
               "18 layers with batch norm, for small images",
               kResNet,
               {integer_option("model.resnet18.channels", 64,
                               "channels of the first stage; each of the three others doubles them")
                    .at_least(1)
                    .at_most(64)
                    .newer()}},
          }};
}

}  // namespace

MethodGroup model_descriptions() { return with_added(built_in_models()); }

std::vector<std::string> loss_names() {
  return {"cross_entropy", "mse", "nll", "squared_error", "binary_cross_entropy"};
}

void add_model_options(OptionSchema& schema) {
  schema.add(text_option("model.file", "", "a module of torch.export or TorchScript, in place of model.name")
                 .path(FileUse::input)
                 .in(Mode::inputs));
  schema.add(flag_option("model.fast_layers", true,
                         "convolutions, norms, dense layers, LSTMs and attention of model.file run on "
                         "Gossamer's layers; false: on libtorch's, which add in another order")
                 .local()
                 .in(Mode::inputs));
  schema.add(
      text_option(
          "model.initial", "",
          "the weights from which model.name or model.file starts: a model.safetensors or model.pt of "
          "another run, or a state_dict or checkpoint of PyTorch; empty: random weights, or the module's")
          .local()
          .path(FileUse::model)
          .in(Mode::common));
  schema.add(text_option("model.arrays", "auto",
                         "how npy arrays reach model.file: converted (floats, bytes divided by 255, images "
                         "with their channels first), or unchanged in shape and type; auto: as the module "
                         "takes them")
                 .one_of({"auto", "converted", "unchanged"})
                 .newer()
                 .in(Mode::built_in | Mode::split));
  std::vector<std::string> losses = loss_names();
  losses.emplace_back("module");
  schema.add(text_option("model.loss", "cross_entropy",
                         "loss of the model's output; module: the method loss(output, target) of model.file")
                 .one_of(std::move(losses))
                 .in(Mode::inputs));
  schema.add(real_option("model.label_smoothing", 0,
                         "share of each label that is spread evenly over all classes in training, with "
                         "model.loss = cross_entropy")
                 .at_least(0)
                 .at_most(0.999999)
                 .newer()
                 .in(Mode::inputs));
  schema.add(
      text_option("model.personal", "",
                  "layers that never leave a client: prefixes of tensor names, or of their parts after a "
                  "dot, separated by commas, such as fc3 (FedPer) or bn (FedBN); empty: all are shared")
          .newer()
          .shared());
  schema.add(
      text_option("model.send", "sites",
                  "which clients get the final model as a file; sites: those with their own data or personal "
                  "layers. A simulation writes only models that differ, and more than 100 only with all")
          .one_of({"sites", "all", "none"})
          .local()
          .in(Mode::federated));
  schema.add(text_option("model.out", "",
                         "`gossamer client`: the .safetensors file for the final model; empty: "
                         "runs/<name>-client-<id>/model.safetensors, or client-<id>.safetensors in run.out")
                 .local()
                 .path(FileUse::other)
                 .in(Mode::loop));
}

}  // namespace gossamer
