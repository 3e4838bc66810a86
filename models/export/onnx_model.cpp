#include "models/export/onnx_model.h"

#include <nlohmann/json.hpp>

#include "datasets/preparation/offsets.h"
#include "models/export/onnx_inputs.h"
#include "models/export/onnx_layers.h"

namespace gossamer {
namespace {

constexpr const char* kProbabilitiesOutput = "probabilities";
constexpr const char* kClassOutput = "predicted_class";
constexpr const char* kNumberOutput = "predicted_number";

std::string add_projection(OnnxGraph& graph, const std::string& features, const Projection& projection) {
  const std::int64_t width = projection.source.shape.feature_count();
  const OnnxTensor directions =
      onnx_tensor(projection.directions, {std::ssize(projection.directions) / width, width});
  return graph.node("Gemm",
                    {graph.reshape_to_batch(features, {width}), graph.constant("directions", directions)},
                    {{"transB", std::int64_t{1}}});
}

// Adds an [n, 1] value: NaN for an example with a non-finite feature, which ReLU or rounding would hide; else
// 0.
std::string add_non_finite_marker(OnnxGraph& graph, const std::string& features, const ExampleShape& shape) {
  const std::string zeros =
      graph.reshape_to_batch(graph.node("Sub", {features, features}), {shape.feature_count()});
  return graph.node("ReduceSum", {zeros, graph.list("axes", OnnxShape{1})});
}

// Adds the graph's outputs. `validity` is add_non_finite_marker()'s value, or empty if all inputs are valid.
void add_outputs(OnnxGraph& graph, std::string logits, const std::string& validity,
                 const DataDescription& data, const OnnxShape& logits_shape) {
  const ExampleShape& shape = data.shape;
  const auto if_valid = [&](const std::string& value) {
    return validity.empty() ? value : graph.node("Add", {value, validity});
  };
  const OnnxShape labels =
      shape.kind == FeatureKind::tokens && shape.labels > 1 ? OnnxShape{shape.labels} : shape.label_extents;
  if (shape.has_numbers()) {
    const TargetScale& target = data.preparation.target;
    if (!target.is_identity())
      logits =
          graph.node("Add", {graph.node("Mul", {logits, graph.scalar("target.deviation", target.deviation)}),
                             graph.scalar("target.mean", target.mean)});
    logits = if_valid(logits);
    const double offset = Offsets(data.offsets).of_target();
    if (offset != 0)
      logits =
          graph.node("Add", {graph.cast(logits, OnnxType::float64), graph.scalar("target.offset", offset)});
    graph.output(logits, {kNumberOutput, offset != 0 ? OnnxType::float64 : OnnxType::float32, labels});
    return;
  }
  std::string chosen;
  if (shape.is_multi_label) {
    graph.output(if_valid(graph.node("Sigmoid", {logits})),
                 {kProbabilitiesOutput, OnnxType::float32, labels});
    chosen = graph.cast(graph.node("Greater", {logits, graph.scalar("zero", 0.0F)}), OnnxType::int64);
  } else {
    const std::map<std::string, OnnxAttribute> last_axis{{"axis", std::int64_t{-1}}};
    if (logits_shape.back() == 1)
      logits = graph.node("Concat", {graph.node("Sub", {logits, logits}), logits}, last_axis);
    OnnxShape per_class = labels;
    per_class.push_back(shape.classes);
    graph.output(if_valid(graph.node("Softmax", {logits}, last_axis)),
                 {kProbabilitiesOutput, OnnxType::float32, per_class});
    chosen = graph.node("ArgMax", {logits}, last_axis);
  }
  if (!validity.empty())
    chosen = graph.node(
        "Where", {graph.node("IsNaN", {validity}), graph.scalar("no_class", std::int64_t{-1}), chosen});
  graph.output(chosen, {kClassOutput, OnnxType::int64, labels});
}

// Converts to UTF-8 the names in an older code page, which a description stores as lists of bytes.
void names_to_utf8(nlohmann::json& names) {
  for (nlohmann::json& name : names) {
    if (!name.is_array()) continue;
    const auto bytes = name.get<std::vector<std::uint8_t>>();
    name = to_valid_utf8({bytes.begin(), bytes.end()});
  }
}

}  // namespace

OnnxGraph onnx_model(const DataDescription& data, const TrainedNetwork& trained,
                     const IntegerNetwork& integers, const ExportForm& form) {
  OnnxGraph graph;
  for (const char* name : {kProbabilitiesOutput, kClassOutput, kNumberOutput}) graph.reserve(name);
  const DataDescription& raw = form.projection ? form.projection->source : data;
  std::string features = add_preparation(graph, add_inputs(graph, raw, form.as_floats), raw);
  if (form.projection)
    features = add_preparation(graph, add_projection(graph, features, *form.projection), data);
  const std::string validity = raw.shape.kind == FeatureKind::reals
                                   ? add_non_finite_marker(graph, features, data.shape)
                                   : std::string();
  add_outputs(graph, add_layers(graph, features, trained, integers, form.packs_zeros), validity, data,
              trained.operations().back()->shape);
  return graph;
}

std::map<std::string, std::string> onnx_metadata(const std::string& description) {
  nlohmann::json model = nlohmann::json::parse(description);
  std::map<std::string, std::string> metadata;
  if (const auto classes = model["output"]["classes"].get<std::int64_t>(); classes > 1) {
    nlohmann::json& names = model["output"]["names"];
    names_to_utf8(names);
    while (std::ssize(names) < classes) names.push_back(std::to_string(names.size()));
    metadata["classes"] = names.dump();
  }
  nlohmann::json& columns = model["input"]["columns"];
  for (nlohmann::json& column : columns) {
    nlohmann::json name = nlohmann::json::array({column["name"]});
    names_to_utf8(name);
    column["name"] = name.front();
    names_to_utf8(column["categories"]);
  }
  if (!columns.empty()) metadata["columns"] = columns.dump();
  if (!model["privacy"].is_null()) metadata["privacy"] = model["privacy"].dump();
  if (model["weights_sha256"] != "") metadata["weights_sha256"] = model["weights_sha256"];
  return metadata;
}

}  // namespace gossamer
