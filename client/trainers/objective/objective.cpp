#include "client/trainers/objective/objective.h"

#include <torch/torch.h>

#include <stdexcept>
#include <string>
#include <utility>

#include "client/calibration.h"
#include "models/losses.h"

namespace gossamer {

Objective::Objective(const Options& options, ExampleShape shape)
    : options_(options),
      shape_(std::move(shape)),
      is_rounded_(options.text("quantization.method") == "aware"),
      temperature_(options.real("distillation.temperature")),
      weight_(options.real("distillation.weight")) {}

void Objective::begin(const FederatedData& data, ClientId client) {
  if (options_.text("distillation.teacher").empty()) return;
  if (!teacher_) teacher_ = std::make_unique<Teacher>(options_, shape_);
  teacher_->set_batch_preparation(data.preparation(client));
}

at::Tensor Objective::forward(Model& model, const at::Tensor& features) const {
  return is_rounded_ ? forward_rounded(model, features) : model.forward(features);
}

at::Tensor Objective::loss(Model& model, const at::Tensor& features, const at::Tensor& logits,
                           const at::Tensor& labels) {
  if (options_.text("distillation.teacher").empty()) return model.loss(logits, labels);
  if (!teacher_) throw std::logic_error("training with a teacher has not begun");
  const at::Tensor taught =
      distillation_loss(class_logits(logits, shape_.classes), teacher_->logits(features), temperature_);
  return weight_ == 1 ? taught : taught * weight_ + model.loss(logits, labels) * (1 - weight_);
}

void set_up_objective(const Options& options, const ExampleShape& shape, Model& model) {
  if (options.schema().find("quantization.method") == nullptr) return;
  const std::string& method = options.text("quantization.method");
  if (method != "none") add_range_tensors(model);
  if (method == "aware" || !options.text("distillation.teacher").empty())
    model.set_objective(std::make_shared<Objective>(options, shape));
}

at::Tensor distillation_loss(const at::Tensor& student, const at::Tensor& teacher, double temperature) {
  const at::Tensor target = at::softmax(teacher / temperature, 1);
  const at::Tensor terms = at::xlogy(target, target) - target * at::log_softmax(student / temperature, 1);
  return terms.sum() * (temperature * temperature / static_cast<double>(student.size(0)));
}

}  // namespace gossamer
