#include "models/torchscript/script_outputs.h"

#include <torch/torch.h>

#include <stdexcept>
#include <utility>
#include <vector>

#include "datasets/arrays/array_options.h"
#include "models/losses.h"

namespace gossamer {
namespace {

// Returns whether the tensor's shape is the concatenation of `parts`, ignoring axes of length 1.
bool has_concatenated_shape(const at::Tensor& tensor,
                            std::initializer_list<std::vector<std::int64_t>> parts) {
  std::vector<std::int64_t> found = tensor.sizes().vec(), wanted;
  for (const auto& part : parts) wanted.insert(wanted.end(), part.begin(), part.end());
  std::erase(found, 1);
  std::erase(wanted, 1);
  return found == wanted;
}

std::string output_shape_clause(const at::Tensor& output) {
  return "forward() gives " + shown_extents(output.sizes().vec());
}

}  // namespace

at::Tensor find_prediction(const c10::IValue& result) {
  if (result.isTensor()) return result.toTensor();
  if (result.isTuple() && !result.toTupleRef().elements().empty())
    return find_prediction(result.toTupleRef().elements()[0]);
  if (result.isList() && !result.toListRef().empty()) return find_prediction(result.toListRef()[0]);
  if (result.isGenericDict()) {
    for (const char* key : {"logits", "out"}) {
      for (const auto& entry : result.toGenericDict()) {
        if (entry.key().isString() && entry.key().toStringRef() == key) return find_prediction(entry.value());
      }
    }
  }
  return {};
}

at::Tensor prediction_in(const c10::IValue& result) {
  if (at::Tensor prediction = find_prediction(result); prediction.defined()) return prediction;
  throw std::runtime_error(
      "it returns no tensor, no tuple that begins with one, and no dictionary with the key logits or out");
}

ScriptOutputs::ScriptOutputs(const Options& options, ExampleShape shape)
    : shape_(std::move(shape)),
      needs_one_logit_(has_one_logit(options) || shape_.is_multi_label),
      allows_one_logit_(needs_one_logit_ || (has_own_loss(options) && shape_.classes == 2)) {
  if (shape_.may_ignore_labels()) ignore_index_ = options.integer("data.ignore_index");
}

std::optional<std::string> ScriptOutputs::infer_layout(const at::Tensor& prediction, std::int64_t examples) {
  if (!prediction.defined()) return "forward() gives no tensor, and no tuple that begins with one";
  if (prediction.scalar_type() != at::kFloat)
    return std::string("forward() gives values of the type ") + c10::toString(prediction.scalar_type()) +
           "; expected 32-bit floats, as from output.float()";
  if (prediction.dim() == 0)
    return "forward() gives a single number; it has to give the prediction, and a loss of its own belongs "
           "into a method loss(output, target), with model.loss = module";
  if (shape_.has_label_array()) return infer_axes(prediction, examples);
  return check_rows(rows(prediction), examples * shape_.labels);
}

std::optional<std::string> ScriptOutputs::check_rows(const at::Tensor& output, std::int64_t labels) const {
  const bool is_one_logit = output.size(0) == labels && output.size(1) == 1;
  if (allows_one_logit_ && is_one_logit) return std::nullopt;
  if (needs_one_logit_)
    return output_shape_clause(output) + " for " + std::to_string(labels) +
           " labels; model.loss = binary_cross_entropy needs one logit per label";
  if (shape_.classes == 2 && output.numel() == labels)
    return "forward() gives one number per example for 2 classes; if that is a logit, give model.loss = "
           "binary_cross_entropy";
  if (output.size(0) != labels || output.size(1) < shape_.classes)
    return output_shape_clause(output) + " for " + std::to_string(labels) + " labels of " +
           std::to_string(shape_.classes) + " classes; it has to give [labels, classes]" +
           (shape_.labels > 1 ? ", or [N, T, vocabulary] with the logits of every position" : "");
  if (shape_.has_numbers() && output.size(1) != 1)
    return "forward() gives " + std::to_string(output.size(1)) +
           " numbers per example; data.target = number needs one";
  return std::nullopt;
}

std::optional<std::string> ScriptOutputs::infer_axes(const at::Tensor& prediction, std::int64_t examples) {
  const std::vector<std::int64_t>& extents = shape_.label_extents;
  const std::int64_t labels = examples * shape_.labels;
  width_ = prediction.numel() / labels;
  const bool is_last = has_concatenated_shape(prediction, {{examples}, extents, {width_}}) ||
                       has_concatenated_shape(prediction, {{examples, shape_.labels, width_}}) ||
                       has_concatenated_shape(prediction, {{labels, width_}});
  has_classes_first_ = width_ > 1 && has_concatenated_shape(prediction, {{examples, width_}, extents});
  std::vector<std::int64_t> target = extents;
  target.insert(target.begin(), examples);
  const std::string found = output_shape_clause(prediction) + " for targets of " + shown_extents(target);
  if (is_last && width_ == 1) {
    if (shape_.has_numbers() || allows_one_logit_) return std::nullopt;
    if (shape_.classes == 2)
      return found + " with 2 classes; if these are logits, give model.loss = binary_cross_entropy";
  }
  if (shape_.has_numbers()) return found + "; data.target = number needs one output per number";
  if (needs_one_logit_) return found + "; it has to give one logit per label";
  if ((!is_last && !has_classes_first_) || width_ < shape_.classes)
    return found + " with " + std::to_string(shape_.classes) +
           " classes; it has to give the classes as a further axis, the second or the last";
  if (is_last && has_classes_first_)
    return found + ", so the second or the last axis may have the classes; return [examples * " +
           std::to_string(shape_.labels) + ", classes], as logits.flatten(0, -2) does if they are last";
  return std::nullopt;
}

at::Tensor ScriptOutputs::rows(const at::Tensor& prediction) const {
  if (!has_prediction_) return prediction.defined() ? prediction : at::empty({0});
  if (has_classes_first_)
    return prediction.reshape({-1, width_, shape_.labels}).transpose(1, 2).reshape({-1, width_});
  if (shape_.has_label_array()) return prediction.reshape({-1, width_});
  if (prediction.dim() < 2 && (allows_one_logit_ || shape_.has_numbers())) return prediction.reshape({-1, 1});
  return prediction.dim() == 2 ? prediction : prediction.reshape({-1, prediction.size(-1)});
}

at::Tensor ScriptOutputs::target(const at::Tensor& prediction, const at::Tensor& labels) const {
  std::vector<std::int64_t> extents = shape_.label_extents;
  if (shape_.kind == FeatureKind::tokens && shape_.labels > 1) extents = {shape_.labels};
  extents.insert(extents.begin(), -1);
  if (has_prediction_ && (shape_.has_numbers() || shape_.is_multi_label)) extents = prediction.sizes().vec();
  if (shape_.has_numbers()) return numbers_in(labels).reshape(extents);
  const at::Tensor given = labels.masked_fill(labels.eq(kIgnoredLabel), ignore_index_).reshape(extents);
  return shape_.is_multi_label ? given.to(at::kFloat) : given;
}

}  // namespace gossamer
