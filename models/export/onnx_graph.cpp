#include "models/export/onnx_graph.h"

#include "core/text/plain_text.h"

namespace gossamer {

std::string to_text(const OnnxPort& port) {
  static const std::map<OnnxType, const char*> names{
      {OnnxType::float32, "float32"}, {OnnxType::uint8, "uint8"},    {OnnxType::int8, "int8"},
      {OnnxType::int32, "int32"},     {OnnxType::int64, "int64"},    {OnnxType::text, "string"},
      {OnnxType::flag, "bool"},       {OnnxType::float64, "float64"}};
  std::string text = port.name + ": " + names.at(port.type) + " [n";
  for (const std::int64_t extent : port.shape) text += ", " + std::to_string(extent);
  return text + ']';
}

std::string OnnxGraph::unique_name(std::string name) {
  while (name.empty() || !names_.insert(name).second) name += '_';
  return name;
}

std::string OnnxGraph::numbered_name(const std::string& name) {
  return unique_name(name + '_' + std::to_string(names_.size()));
}

std::string OnnxGraph::input(const std::string& name, OnnxType type, OnnxShape shape) {
  inputs_.push_back({unique_name(to_valid_utf8(name)), type, std::move(shape)});
  return inputs_.back().name;
}

void OnnxGraph::output(const std::string& value, OnnxPort port) {
  reshape_to_batch(value, port.shape);
  nodes_.back().output = port.name;
  outputs_.push_back(std::move(port));
}

std::string OnnxGraph::constant(const std::string& name, OnnxTensor tensor) {
  return constants_
      .emplace_back(names_.contains(name) ? numbered_name(name) : unique_name(name), std::move(tensor))
      .first;
}

std::string OnnxGraph::node(const std::string& operation, std::vector<std::string> inputs,
                            std::map<std::string, OnnxAttribute> attributes) {
  nodes_.push_back({operation, std::move(inputs), numbered_name(operation), std::move(attributes)});
  return nodes_.back().output;
}

std::string OnnxGraph::cast(const std::string& value, OnnxType type) {
  return node("Cast", {value}, {{"to", static_cast<std::int64_t>(type)}});
}

std::string OnnxGraph::reshape_to_batch(const std::string& value, OnnxShape shape) {
  shape.insert(shape.begin(), -1);
  return node("Reshape", {value, list("shape", shape)});
}

std::string to_valid_utf8(const std::string& text) {
  if (is_utf8(text)) return text;
  std::string converted;
  for (const char letter : text) {
    const auto code = static_cast<unsigned char>(letter);
    if (code >= 0x80U) converted += static_cast<char>(0xC0U | (code >> 6U));
    converted += static_cast<char>(code < 0x80U ? code : 0x80U | (code & 0x3FU));
  }
  return converted;
}

}  // namespace gossamer
