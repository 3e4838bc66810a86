#include "client/trainers/objective/teacher.h"

#include <torch/torch.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "core/checksum.h"
#include "core/error.h"
#include "core/run_folder.h"
#include "core/text/text.h"
#include "gpu/libtorch/torch_gpu.h"
#include "gpu/libtorch/turn.h"
#include "models/files/described_model.h"
#include "models/losses.h"
#include "models/torchscript/module_checksum.h"

namespace gossamer {
namespace {

[[noreturn]] void refuse_teacher(const Options& options, const std::string& why) {
  throw ConfigError("distillation.teacher = " + options.text("distillation.teacher") + ": " + why);
}

std::string examples_in_words(const ExampleShape& shape) {
  return std::to_string(shape.feature_count()) +
         (shape.kind == FeatureKind::tokens ? " tokens" : " features") + " and " +
         std::to_string(shape.classes) + " classes";
}

void check_description_of_teacher(const Options& options, const ModelDescription& teacher,
                                  const ExampleShape& shape) {
  const ExampleShape& own = teacher.data.shape;
  if (own.features != shape.features || own.classes != shape.classes || own.labels != shape.labels ||
      (own.kind == FeatureKind::tokens) != (shape.kind == FeatureKind::tokens))
    refuse_teacher(options, "is for examples of another shape, with " + examples_in_words(own) +
                                "; the data has " + examples_in_words(shape));
  if (const auto loss = teacher.keys.find("model.loss");
      loss != teacher.keys.end() && !loss->second.ends_with("cross_entropy"))
    refuse_teacher(options,
                   "has learned with model.loss = " + loss->second + ", so it gives no probabilities");
  if (!teacher.personal.empty() && !teacher.has_personal_layers)
    refuse_teacher(options, "its layers of model.personal are untrained; give the file of a client");
  if (teacher.lacks_scale && options.raw("data.standardize") == "false")
    refuse_teacher(options, "its run scaled the features, but it has no scale; use data.standardize = true");
}

}  // namespace

Teacher::Teacher(const Options& options, const ExampleShape& shape) : shape_(shape) {
  if (shape.has_numbers() || shape.has_label_array())
    refuse_teacher(options, "is for one class per example; leave it out for numbers and arrays as targets");
  const std::string& file = options.text("distillation.teacher");
  ModelFileFacts facts = inspect_model_file(file);
  // A run's model.pt has no description, so the error points to the described file beside it.
  const std::filesystem::path beside = RunFolder::described(file);
  if (std::error_code ignored; !facts.description && !facts.is_safetensors && exists(beside, ignored))
    refuse_teacher(options, "has no description; give " + beside.string());
  if (!facts.description && facts.is_safetensors)
    refuse_teacher(options, "describes no model; give a run's model file, or a module");
  description_ = std::move(facts.description);
  ModelDescription bare;
  bare.is_torchscript = true;
  bare.data.shape = shape;
  const ModelDescription& description = description_ ? *description_ : bare;
  check_description_of_teacher(options, description, shape);
  if (description.is_torchscript)
    module_file_ = std::filesystem::path(file).replace_extension(".pt").string();
  if (description.is_torchscript && !facts.is_safetensors) module_file_ = file;
  model_ = make_described_model(options, description, file, module_file_);
  model_->set_training(false);
  // Checks the width of the logits, since a module may have more outputs than the data has classes.
  if (const at::Tensor features = model_->trial_features(2); features.defined()) {
    if (const std::int64_t outputs = logits(features).size(1); outputs != shape.classes)
      refuse_teacher(options,
                     "has " + std::to_string(outputs) + " outputs; the data has " + examples_in_words(shape));
  }
}

void Teacher::set_batch_preparation(const Preparation& preparation) {
  factor_.reset();
  if (!description_ || description_->lacks_scale) return;
  const auto features = static_cast<std::size_t>(shape_.feature_count());
  const std::vector<float> from = combined_scale(preparation, features);
  const std::vector<float> to = combined_scale(description_->data.preparation, features);
  if (from == to) return;
  std::vector<float> factor(features), shift(features);
  for (std::size_t i = 0; i < features; ++i) {
    const float deviation = to[features + i];
    if (deviation == 0) continue;
    factor[i] = from[features + i] / deviation;
    shift[i] = (from[i] - to[i]) / deviation;
  }
  factor_ = at::tensor(factor).view(shape_.features);
  shift_ = at::tensor(shift).view(shape_.features);
}

at::Tensor Teacher::logits(const at::Tensor& features) {
  const at::NoGradGuard no_grad;
  model_->set_randomness(Rng(0, Purpose::dropout));  // reseeded, so a batch does not affect the next
  const at::Device device = features.device();
  const GpuTurn exact(device);
  if (!device.is_cpu() && !on_gpu_) on_gpu_.emplace(model_->tensors(), *model_->layout(), device);
  if (factor_.defined() && factor_.device() != device) {
    factor_ = upload(factor_, device);
    shift_ = upload(shift_, device);
  }
  const at::Tensor own = factor_.defined() ? at::addcmul(shift_, features, factor_) : features;
  return class_logits(model_->forward(own), shape_.classes);
}

std::string Teacher::checksum() const {
  std::string parts = weights_sha256(*model_->layout(), model_->values());
  if (!module_file_.empty()) parts += module_checksum(module_file_, false);
  if (description_)
    parts += sha256(
        combined_scale(description_->data.preparation, static_cast<std::size_t>(shape_.feature_count())));
  return std::to_string(checksum_of(parts));
}

void check_teacher_data(const Options& options, const ModelDescription& teacher,
                        const ExampleShape& student) {
  const ExampleShape& own = teacher.data.shape;
  const auto compare = [&](const std::vector<std::string>& then, const std::vector<std::string>& now,
                           const std::string& what) {
    if (then.empty() || now.empty() || then == now) return;
    refuse_teacher(options, "has other " + what + " than the data, or another order; give data." + what +
                                " = " + joined(then, ","));
  };
  compare(own.names, student.names, "columns");
  compare({teacher.data.offsets}, {options.text("data.offsets")}, "offsets");
  compare(own.class_names, student.class_names, "classes");
  if ((own.kind == FeatureKind::pixels) != (student.kind == FeatureKind::pixels))
    refuse_teacher(options, own.kind == FeatureKind::pixels ? "reads pixels, and the data has other numbers"
                                                            : "reads other numbers than the data's pixels");
}

}  // namespace gossamer
